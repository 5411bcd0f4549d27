import { interruptedOver, sweptOver } from './suite/interrupted.ts';
import { troubledOver } from './suite/troubled.ts';
import { parkable, roomy } from './support/bounds.ts';
import { openInProcess } from './support/in-process-stage.ts';
import { openWorkerd } from './support/workerd-stage.ts';

// On workerd, killed.test.ts cuts the same steps.
interruptedOver('the hosted server on Node.js', () => openInProcess({ bounds: parkable }));

const narrow = { ...parkable, HOSTED_WINDOW_FRAMES: '4' };
sweptOver('the hosted server on Node.js', () => openInProcess({ bounds: narrow }));
sweptOver('the hosted server on workerd', () => openWorkerd({ bounds: narrow }));

/** Nothing is reaped here, and a silent incumbent can be challenged soon. */
const bounds = { ...roomy, HOSTED_ATTACH_MS: '4000' };
troubledOver('the hosted server on Node.js', () => openInProcess({ bounds }));
troubledOver('the hosted server on workerd', () => openWorkerd({ bounds }));

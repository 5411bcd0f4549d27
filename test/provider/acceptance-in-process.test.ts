import { acceptanceOver } from './suite/register.ts';
import { openInProcess } from './support/in-process-stage.ts';

// Both servers share the code that these variants concern.
acceptanceOver('the hosted server on Node.js', openInProcess, ['fresh', 'beside an old peer']);

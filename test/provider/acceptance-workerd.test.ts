import { acceptanceOver } from './suite/register.ts';
import { openWorkerd } from './support/workerd-stage.ts';

acceptanceOver('the hosted server on workerd', openWorkerd, ['after hibernation', 'after a reset']);

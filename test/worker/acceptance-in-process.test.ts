import { acceptanceOver } from './suite/register.ts';
import { openInProcess } from './support/in-process-stage.ts';

// A server on Node.js does not hibernate.
acceptanceOver('the hosted server on Node.js', openInProcess, ['fresh', 'after a reset', 'beside an old peer']);

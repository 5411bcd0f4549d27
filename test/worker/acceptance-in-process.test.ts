import { acceptanceOver } from './suite/register.ts';
import { openInProcess } from './support/in-process-stage.ts';

acceptanceOver('the hosted server on Node.js', openInProcess);

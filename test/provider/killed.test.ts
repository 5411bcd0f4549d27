import { interruptedTogetherOver } from './suite/interrupted.ts';
import { openKillable } from './support/killable-stage.ts';

interruptedTogetherOver('the hosted server on workerd', openKillable);

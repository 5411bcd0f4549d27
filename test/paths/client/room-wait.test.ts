import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './room-wait.samples.ts';

testPaths('room-wait', samples);

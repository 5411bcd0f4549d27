import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './reconnect-wait.samples.ts';

testPaths('reconnect-wait', samples);

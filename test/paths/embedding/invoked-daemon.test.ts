import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './invoked-daemon.samples.ts';

testPaths('invoked-daemon', samples);

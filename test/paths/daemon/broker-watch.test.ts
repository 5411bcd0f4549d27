import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './broker-watch.samples.ts';

testPaths('broker-watch', samples);

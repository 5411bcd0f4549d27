import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './manager.samples.ts';

testPaths('manager', samples);

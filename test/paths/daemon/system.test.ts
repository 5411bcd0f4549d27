import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './system.samples.ts';

testPaths('system', samples);

import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './scan.samples.ts';

testPaths('scan', samples);

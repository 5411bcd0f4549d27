import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './lease.samples.ts';

testPaths('lease', samples);

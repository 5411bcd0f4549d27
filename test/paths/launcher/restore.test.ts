import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './restore.samples.ts';

testPaths('restore', samples);

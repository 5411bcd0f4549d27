import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './timer-writer.samples.ts';

testPaths('timer-writer', samples);

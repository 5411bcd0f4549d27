import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './hand-off.samples.ts';

testPaths('hand-off', samples);

import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './replacement.samples.ts';

testPaths('replacement', samples);

import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './question.samples.ts';

testPaths('question', samples);

import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './part.samples.ts';

testPaths('part', samples);

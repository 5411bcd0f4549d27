import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './retirement.samples.ts';

testPaths('retirement', samples);

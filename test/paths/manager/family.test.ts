import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './family.samples.ts';

testPaths('family', samples);

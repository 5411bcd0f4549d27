import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './intake.samples.ts';

testPaths('intake', samples);

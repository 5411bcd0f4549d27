import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './gate-repair.samples.ts';

testPaths('gate-repair', samples);

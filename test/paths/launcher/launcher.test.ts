import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './launcher.samples.ts';

testPaths('launcher', samples);

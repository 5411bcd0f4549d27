import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './bridge-rounds.samples.ts';

testPaths('bridge-rounds', samples);

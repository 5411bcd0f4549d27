import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './history-follow.samples.ts';

testPaths('history-follow', samples);

import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './preload.samples.ts';

testPaths('preload', samples);

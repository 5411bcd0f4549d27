import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './stop.samples.ts';

testPaths('stop', samples);

import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './rails.samples.ts';

testPaths('rails', samples);

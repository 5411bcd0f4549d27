import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './store-limit.samples.ts';

testPaths('store-limit', samples);

import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './store-check.samples.ts';

testPaths('store-check', samples);

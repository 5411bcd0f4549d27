import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './store-proof.samples.ts';

testPaths('store-proof', samples);

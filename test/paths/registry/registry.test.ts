import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './registry.samples.ts';

testPaths('registry', samples);

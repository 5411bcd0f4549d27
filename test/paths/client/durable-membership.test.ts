import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './durable-membership.samples.ts';

testPaths('durable-membership', samples);

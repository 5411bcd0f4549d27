import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './provider-agent.samples.ts';

testPaths('provider-agent', samples);

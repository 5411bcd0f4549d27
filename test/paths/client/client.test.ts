import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './client.samples.ts';

testPaths('client', samples);

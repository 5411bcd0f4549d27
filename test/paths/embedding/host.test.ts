import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './host.samples.ts';

testPaths('host', samples);

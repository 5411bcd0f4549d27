import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './listener.samples.ts';

testPaths('listener', samples);

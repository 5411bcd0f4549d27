import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './child.samples.ts';

testPaths('child', samples);

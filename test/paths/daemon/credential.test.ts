import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './credential.samples.ts';

testPaths('credential', samples);

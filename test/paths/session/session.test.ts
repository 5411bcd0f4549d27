import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './session.samples.ts';

testPaths('session', samples);

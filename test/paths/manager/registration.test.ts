import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './registration.samples.ts';

testPaths('registration', samples);

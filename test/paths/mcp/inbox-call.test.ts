import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './inbox-call.samples.ts';

testPaths('inbox-call', samples);

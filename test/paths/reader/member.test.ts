import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './member.samples.ts';

testPaths('member', samples);

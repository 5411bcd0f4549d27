import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './reaper.samples.ts';

testPaths('reaper', samples);

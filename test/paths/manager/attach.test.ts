import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './attach.samples.ts';

testPaths('attach', samples);

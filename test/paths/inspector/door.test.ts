import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './door.samples.ts';

testPaths('door', samples);

import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './renewal.samples.ts';

testPaths('renewal', samples);

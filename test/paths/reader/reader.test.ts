import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './reader.samples.ts';

testPaths('reader', samples);

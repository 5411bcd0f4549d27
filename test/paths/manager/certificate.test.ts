import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './certificate.samples.ts';

testPaths('certificate', samples);

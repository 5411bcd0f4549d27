import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './repair-run.samples.ts';

testPaths('repair-run', samples);

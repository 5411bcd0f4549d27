import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './work-stop.samples.ts';

testPaths('work-stop', samples);

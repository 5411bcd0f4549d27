import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './connection.samples.ts';

testPaths('connection', samples);

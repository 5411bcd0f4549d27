import { testPaths } from '../../support/paths/suite.ts';
import { samples } from './provider-socket.samples.ts';

testPaths('provider-socket', samples);

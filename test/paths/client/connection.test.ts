import { provesPaths } from '../../support/paths/prove.ts';
import { samples } from './connection.samples.ts';

provesPaths('connection', samples);

import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { Ignored } from '../../../src/client/ignored.ts';
import { noteOf } from '../../../src/client/reading/park-note.ts';
import { passingOn } from '../../../src/client/tracing/tracing.ts';
import { NotNowError } from '../../../src/client/working/handler.ts';
import { HandlerRun } from '../../../src/client/working/handler-run.ts';
import { Plane3Error } from '../../../src/domain/errors/catalogue.ts';

const setting = { client: { tracing: passingOn(undefined) }, ignored: new Ignored({ tell: () => {} }) };
const endAfter = (thrown) =>
  new HandlerRun({ ...setting, handler: () => Promise.reject(thrown) }, { message: {} }, 1).ended;
const errorWith = (message, fields) => Object.assign(new Error(message), fields);
const refused = (host) => errorWith(`connect ECONNREFUSED ${host}`, { code: 'ECONNREFUSED' });
const circular = new Error('again');
circular.cause = circular;

it.each([
  ['fetch failed: connect ECONNREFUSED a', new TypeError('fetch failed', { cause: refused('a') })],
  ['AggregateError: connect ECONNREFUSED a; connect ECONNREFUSED b', new AggregateError([refused('a'), refused('b')])],
  ['socket hang up (ECONNRESET)', errorWith('socket hang up', { code: 'ECONNRESET' })],
  ['Forbidden (status 403)', errorWith('Forbidden', { response: { status: 403 }, config: { key: 'secret' } })],
  ['HTTP 503 Service Unavailable', new Response('', { status: 503, statusText: 'Service Unavailable' })],
  ['no such model (status 404)', { message: 'no such model', status: 404 }],
  ["{ error: { type: 'overloaded' } }", { error: { type: 'overloaded' } }],
  ['too late', new DOMException('too late', 'TimeoutError')],
  ['of another realm', runInNewContext('new Error("of another realm")')],
  ['again', circular],
])('the reason of a failed job is "%s"', async (reason, thrown) => {
  expect((await endAfter(thrown)).reason).toBe(reason);
});

it('a post that is parked with an error has its cause in the note', () => {
  expect(noteOf(new Error('fetch failed', { cause: refused('a') })).reason).toContain('ECONNREFUSED');
});

it('the errors of a second copy of the library keep their meaning', async () => {
  const again = (path) => import(new URL(`../../../src/${path}.ts?again`, import.meta.url).href);
  const other = { ...(await again('client/working/handler')), ...(await again('domain/errors/catalogue')) };
  expect(other.Plane3Error).not.toBe(Plane3Error);
  expect(new other.Plane3Error('manager.ended', { reason: 'x' })).toBeInstanceOf(Plane3Error);
  expect((await endAfter(new other.NotNowError())).type).toBe('run.deferred');
  expect((await endAfter(new other.ParkNowError())).type).toBe('run.rejected');

  class RateLimit extends NotNowError {}
  expect([new RateLimit(), new NotNowError()].map((each) => each instanceof RateLimit)).toEqual([true, false]);
  expect([new RateLimit(), new Error(), null].map((each) => each instanceof NotNowError)).toEqual([true, false, false]);
});

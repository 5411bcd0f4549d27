/** A caller's own `timeoutMs` limits each request, while the default counts from the last progress. The test plays the slow side. */
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { railSubject, streams } from '../../../src/domain/wire/subjects.ts';
import { credsText } from '../../../src/services/credential.ts';
import { connectAsAccount } from '../../support/agents.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';

const { chat } = streams('main');
const CALLERS = { own: { timeoutMs: 4_000 }, usual: {}, command: { defaultTimeoutMs: 6_000 } };
const agents = {};
let mesh: Mesh;
let plane: Awaited<ReturnType<typeof connectAsAccount>>;

beforeAll(async () => {
  mesh = await startMesh();
  for (const [name, options] of Object.entries(CALLERS)) {
    const creds = credsText((await mesh.addAgent({ name, read: ['team'], post: ['team'] })).credential);
    agents[name] = await connectAgent({ url: mesh.url, creds, journal: { tell() {} }, ...options });
  }
  plane = await connectAsAccount(mesh);
  await plane.request(`$JS.API.STREAM.DELETE.${chat}`, '', { timeout: 60_000 });
});
afterAll(async () => {
  await Promise.all(Object.values(agents).map((agent) => agent.close()));
  await mesh.dispose();
});

const outcomeOf = (call) => call.then(() => 'done').catch(({ code }) => code);

describe.concurrent.each([
  ['own', 'post.unanswered', 'rail.silent'],
  ['usual', 'done', 'done'],
  ['command', 'done', 'done'],
])('with the %s timeout', (name, ofPost, ofSkip) => {
  it(`a post behind three that take 2 s each ends as ${ofPost}`, async () => {
    const posts = plane.subscribe(`cotal.main.chat.local.${name}.>`, { max: 4 });
    await plane.flush();
    const outcomes = [1, 2, 3, 4].map((nth) => outcomeOf(agents[name].post({ channel: 'team', text: `${nth}` })));
    for await (const post of posts) {
      await pause(2_000);
      post.respond(JSON.stringify({ stream: chat, seq: 1 }));
    }
    expect(await outcomes[3]).toBe(ofPost);
  });

  it(`a skip whose review advances for longer ends as ${ofSkip}`, async () => {
    const answer = (request, data) => request.respond(JSON.stringify({ ok: true, data }));
    let [skip, removed] = [undefined, 0];
    plane.subscribe(railSubject('main', 'delivery', `local.${name}`), {
      callback: (_, request) => {
        const { op } = request.json();
        if (op === 'skipPosts') skip = request;
        if (op !== 'reviewProgress') return;
        answer(request, { removed: ++removed });
        if (removed === 6) answer(skip, { skipped: removed, kept: 0, upTo: 9, after: 9, more: false });
      },
    });
    await plane.flush();
    expect(await outcomeOf(agents[name].skip('team', 9))).toBe(ofSkip);
  });
});

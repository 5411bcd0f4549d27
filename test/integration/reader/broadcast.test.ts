/** Posts to enough members that their recovery and the removal of their entries are shared, on a real broker. */
import { jetstreamManager } from '@nats-io/jetstream';
import { expect, it } from 'vitest';
import { streams } from '../../../src/domain/wire/subjects.ts';
import { fixtureOfEachTest, joinDurably, readAll, textOf, untilHandedOff } from '../../support/agents.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();
const channel = 'team.all';

it('after a restart a fleet gets each post once, and INBOX keeps exactly what an absent member has not read', async () => {
  await fixture.serve();
  const member = async (name: string) => {
    const added = await fixture.add(name);
    const joining = await fixture.connect(added);
    await joinDurably(joining, channel);
    await joining.close();
    return fixture.connect(added);
  };
  const fleet = await Promise.all(Array.from({ length: 26 }, (_, nth) => member(`m${nth}`)));
  const absent = await member('absent');
  const sender = await fixture.connect(await fixture.add('sender'));
  await fixture.unserve();
  await fixture.serve();
  const manager = await jetstreamManager(await fixture.mesh.connect('delivery'), { checkAPI: false });
  const stored = async () => (await manager.streams.info(streams('main').inbox)).state.messages;
  const tell = async (readers: typeof fleet, text: string, messagesLeft: number) => {
    await sender.post({ channel, text });
    const read = await Promise.all(readers.map((agent) => readAll(agent, { limit: 1, idleMs: 60_000 })));
    expect(read.flat().map(textOf)).toEqual(readers.map(() => text));
    await until(async () => (await stored()) === messagesLeft, stored);
  };
  await tell([...fleet, absent], 'small', 0);
  await tell([...fleet, absent], 'stored once '.repeat(1_000), 0);
  await tell(fleet, 'one', 1);
  await tell(fleet, 'two', 2);
  await untilHandedOff(absent, 2);
  expect((await readAll(absent, { idleMs: 0 })).map(textOf)).toEqual(['one', 'two']);
});

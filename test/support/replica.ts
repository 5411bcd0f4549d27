/** A service that embeds both parts. It reports to the test that has forked it, and adds the agents that the test names. */
import { openManager } from '../../src/embedding/manager.ts';

const [root, url] = process.argv.slice(2);
const state = { told: [], tags: [], isReady: false };
const report = (change) => process.connected && process.send(Object.assign(state, change));
const journal = {
  tell: (name, facts) => report({ told: [...state.told, name], ...(name === 'door.opened' && { http: facts.url }) }),
};

const manager = await openManager({ root, url, daemon: true, signals: false, http: 0, journal });
manager.actor.subscribe((now) => {
  const serves = now.hasTag('serving');
  if (now.hasTag('up') && serves !== (state.tags.at(-1) ?? false)) report({ tags: [...state.tags, serves] });
});
manager.ready().then(
  () => report({ isReady: true }),
  () => {},
);
process.on('message', (name) => manager.addAgent({ name }).then(() => report({ added: name })));
process.on('disconnect', () => manager.stop());

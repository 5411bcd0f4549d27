import { defineErrors } from './define.ts';

/** Errors about the lifecycles of agents. */
export const agentErrors = defineErrors({
  'agent.exists': {
    kind: 'refuse',
    template: 'agent {principal} already exists ({state})',
    help: 'Nothing was changed. "cotal agent grant {principal}" with --add-read or --add-post gives it more permissions. For a new agent, choose another name (upper and lower case count as the same), or retire this agent first with "cotal agent retire {principal}", which drops its pending posts.',
  },
  'agent.other-grant': {
    kind: 'refuse',
    template: 'agent {principal} has another grant, which only grantAgent changes: {grant}',
    help: 'Nothing was changed. Call grantAgent first, or leave the grant out to connect the agent as it is.',
  },
  'agent.leaky-pattern': {
    kind: 'refuse',
    template:
      'on nats-server {version}, a read pattern that ends in * lets an agent hear all deeper channels too: {patterns}',
    help: 'Nothing was changed. Name each channel instead, or use nats-server 2.15.4 or later. To get it, run "cotal down", delete the earlier download ~/.cotal/bin/nats-server-*, and run "cotal up --detach". If COTAL_NATS_SERVER or PATH has an older one, or "up" gets no newer one, install it from its makers, and set COTAL_NATS_SERVER to its path. With --server, upgrade each server.',
  },
  'agent.own-name': {
    kind: 'refuse',
    template: 'no agent can be called {principal}: a part of plane3 has this name',
    help: 'Nothing was changed. Choose another name.',
  },
  'agent.shut-out': {
    kind: 'retry',
    template:
      'agent {principal} is shut out, because no delivery daemon has withdrawn the posts that it may no longer read: {reason}',
    help: 'Its old credential is revoked, and it gets no new one until you repeat this command while a daemon runs. "cotal up --detach" starts one.',
  },
  'agent.step': {
    kind: 'retry',
    template: 'agent {principal}: {step} failed: {reason}',
    help: 'No credential was issued. Run the command again in this workspace: it finishes what it has begun.',
  },
  'agent.unknown': {
    kind: 'refuse',
    template: 'there is no active agent {principal} ({state})',
    help: 'Nothing was changed. "cotal agent list" shows all agents.',
  },
  'agent.not-retired': {
    kind: 'retry',
    template: 'agent {principal} is not completely retired yet: {reason}',
    help: 'Run the command again to continue. Its credentials may already be revoked.',
  },
  'manager.session': {
    kind: 'refuse',
    template: 'session {session}: {reason}',
    help: 'No credential was issued.',
  },
  'manager.silent': {
    kind: 'retry',
    template: 'the manager holds its lease but does not answer ({reason})',
    help: 'The request may or may not have been carried out. Check the manager with "cotal doctor", then run the command again.',
  },
  'manager.unknown': {
    kind: 'retry',
    template: 'cannot tell whether a manager is running, because its lease could not be read: {reason}',
    help: 'Nothing was changed. Check the mesh with "cotal doctor", then try again.',
  },
  'manager.option': {
    kind: 'refuse',
    template: 'the option "{option}" cannot be used: {reason}',
    help: 'Nothing was started.',
  },
  'manager.ended': {
    kind: 'refuse',
    template: 'the manager has ended: {reason}',
    help: 'Nothing was changed. The result of run() has the cause; openManager starts a new one.',
  },
  'manager.expired': {
    kind: 'refuse',
    template: 'the credential of this workstation has expired, and the broker at {url} accepts no new one',
    help: 'Compare the clocks of this machine and of the broker, then open the workstation again.',
  },
  'manager.refused': {
    kind: 'refuse',
    template: 'the manager refused: {reason}',
    help: 'Nothing was changed unless the reason says so.',
  },
  'manager.unauthorized': {
    kind: 'refuse',
    template: 'the broker at {url} does not accept the keys in {root} for space {space}: {reason}',
    help: 'Nothing was changed. The keys belong to another mesh. Name the right workspace with --root, or the right broker with --server.',
  },
  'manager.no-keys': {
    kind: 'refuse',
    template: 'this workspace has no credential for agent {principal} ({path})',
    help: 'Nothing was changed. Check the name with "cotal agent list", and run the command in the workspace where the agent was added, or give the agent a new key here with "cotal agent rotate {principal}".',
  },
  // This is any failed read of an agent's rows. It has one code, because clients repeat only requests whose code they know.
  'agent.list': {
    kind: 'retry',
    template: 'cannot read {what}: {reason}',
    help: 'Check the mesh with "cotal doctor", then try again.',
  },
  'channel.set': {
    kind: 'retry',
    template: 'cannot change channel {channel}: {reason}',
    help: 'Nothing was changed. Check the mesh with "cotal doctor", then try again.',
  },
  'channel.list': {
    kind: 'retry',
    template: 'cannot list the channels: reading {what} failed: {reason}',
    help: 'Check the mesh with "cotal doctor", then try again.',
  },
});

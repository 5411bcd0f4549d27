import { defineErrors } from './define.ts';

/** Errors about revocations and signing keys. */
export const keyErrors = defineErrors({
  'keys.full': {
    kind: 'refuse',
    template: 'space {space} has {count} revocations, and the broker takes no more',
    help: 'Nothing was revoked. "cotal agent resign" makes room; then run this command again.',
  },
  'keys.other-plane': {
    kind: 'refuse',
    template: 'on the servers, the streams of space {space} are in an account that this workspace has no key for',
    help: 'Nothing was changed. These keys are from before the space got its second account: use later keys or a later backup.',
  },
  'keys.unsent': {
    kind: 'retry',
    template: 'cannot compare the revocations of space {space} with those of the broker: {reason}',
    help: 'Check the mesh with "cotal doctor", then try again.',
  },
  'keys.unsigned': {
    kind: 'retry',
    template: 'agent {principal} could not be signed again: {reason}',
    help: 'No signing key was dropped, and all credentials stay valid. Run "cotal agent resign" to continue.',
  },
  'keys.in-use': {
    kind: 'refuse',
    template: 'an old signing key may still be in use: {reason}',
    help: 'No key was dropped. After "cotal agent resign --keep-old", export the agents and restart them. "cotal agent resign" without options cuts them off.',
  },
  'agent.rotating': {
    kind: 'refuse',
    template: 'the rotation of agent {principal} is not finished',
    help: 'Nothing was changed. "cotal doctor --fix" finishes it; then run this command again.',
  },
  'export.failed': {
    kind: 'fatal',
    template: 'cannot export to {path}: {reason}',
    help: 'The agent and its credential are unchanged.',
  },
  'keys.one-account': {
    kind: 'refuse',
    template: 'space {space} has one account, whose signing key cannot be replaced',
    help: 'Nothing was changed. Convert the space first: "cotal up" does so, or names the steps.',
  },
  'agent.refused': {
    kind: 'refuse',
    template: 'the servers refuse the credential that this workspace has for agent {principal}',
    help: 'Nothing was written. If this is an older copy of the workspace, use the current one. If a "cotal agent grant" has failed or was interrupted, repeat it while a delivery daemon runs. Otherwise "cotal agent rotate {principal}" issues a new credential, unless the agent is retired.',
  },
  'agent.replaced': {
    kind: 'refuse',
    template: 'the credential that this workspace has for agent {principal} was replaced or revoked',
    help: 'Nothing was changed. "cotal agent rotate {principal}" issues a new one.',
  },
  'agent.post-unknown': {
    kind: 'refuse',
    template: 'only a credential that is not in this workspace says what agent {principal} may post to',
    help: 'Nothing was changed. Run the command again with --post.',
  },
});

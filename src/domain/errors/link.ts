import { defineErrors } from './define.ts';

/** Errors of the provider link, which runs on the side of the node's owner. */
export const linkErrors = defineErrors({
  'post.one-way': {
    kind: 'refuse',
    template: 'a reply on {channel} would not reach the hosted sender: the link is one-way',
    help: 'Nothing was stored, because other agents could read it there. Answer over the HTTP API of the provider plane: see "Answer a hosted message" in docs/provider-plane.md.',
  },
  'link.number': {
    kind: 'refuse',
    exit: 64,
    template: '{variable} is "{input}", but must be a known setting with a whole number from 1 to 2147483647',
    help: 'Nothing was started. Unset it to use the default.',
  },
  'link.address': {
    kind: 'refuse',
    exit: 64,
    template:
      '"{input}" is not the address of a provider plane: use ws://, wss://, http:// or https:// without path, user or token',
    help: 'Nothing was started. Pass the token with --token-file, COTAL_NODE_TOKEN or COTAL_WORKSPACE_KEY.',
  },
  'link.name': {
    kind: 'refuse',
    exit: 64,
    template: 'the {what} "{input}" is invalid: use 1 to 128 bytes without control characters',
    help: 'Nothing was started. A provider cannot be called "default" either.',
  },
  'link.map': {
    kind: 'refuse',
    exit: 64,
    template: '"{input}" is not a valid mapping: use hostedName=owner.actor, each name only once',
    help: 'Nothing was started.',
  },
  'link.no-agents': {
    kind: 'refuse',
    exit: 64,
    template: 'no agent was named',
    help: 'Nothing was started. Use --map hostedName=owner.actor to deliver to an agent of this space, or --agent hostedName to print and acknowledge what arrives.',
  },
  'link.no-token': {
    kind: 'refuse',
    exit: 64,
    template: 'there is no token for node {node}',
    help: 'Nothing was started. Pass one with --token-file or COTAL_NODE_TOKEN, or set COTAL_WORKSPACE_KEY to have one issued.',
  },
  'link.no-agent': {
    kind: 'refuse',
    template: 'this space has no agent {agent}',
    help: 'Nothing was started. Add it with "cotal agent add", then run the command again.',
  },
  'link.no-grant': {
    kind: 'refuse',
    template: '{agent} may read none of the channels {channels}, to which messages of this node are delivered',
    help: `Nothing was started, because it could receive none of its messages. "cotal agent grant {agent} --add-read '{channels}'" allows it.`,
  },
});

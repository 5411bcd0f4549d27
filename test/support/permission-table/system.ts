import type { Part } from './words.ts';

export const observer: Part = {
  publish: [
    [
      'listing the connections of both accounts',
      (facts) => [`$SYS.REQ.ACCOUNT.${facts.planeAccount}.CONNZ`, `$SYS.REQ.ACCOUNT.${facts.account}.CONNZ`],
    ],
    ["asking when the servers' certificates expire", () => ['$SYS.REQ.SERVER.PING.VARZ']],
  ],
  subscribe: [],
  neverPublish: [
    ['listing the connections of another account', (facts) => [`$SYS.REQ.ACCOUNT.${facts.systemAccount}.CONNZ`]],
    [
      'disconnecting clients, updating account JWTs, and other server commands',
      (facts) => [
        '$SYS.REQ.SERVER.X.KICK',
        '$SYS.REQ.CLAIMS.UPDATE',
        '$SYS.REQ.CLAIMS.DELETE',
        '$SYS.REQ.SERVER.PING',
        `$SYS.REQ.ACCOUNT.${facts.account}.INFO`,
      ],
    ],
  ],
  neverSubscribe: [['events of the server', () => ['$SYS.>', '$SYS.ACCOUNT.*.CONNECT', '>']]],
};

export const evictor: Part = {
  publish: [['disconnecting clients', () => ['$SYS.REQ.SERVER.X.KICK']]],
  subscribe: [],
  neverPublish: [
    [
      'listing connections, updating account JWTs, and other server commands',
      (facts) => [
        `$SYS.REQ.ACCOUNT.${facts.account}.CONNZ`,
        '$SYS.REQ.CLAIMS.UPDATE',
        '$SYS.REQ.SERVER.X.RELOAD',
        '$SYS.REQ.SERVER.X.LDM',
      ],
    ],
  ],
  neverSubscribe: [['events of the server', () => ['$SYS.>', '>']]],
};

export const claims: Part = {
  publish: [
    ['uploading a new account JWT', () => ['$SYS.REQ.CLAIMS.UPDATE']],
    ['reading the account JWT that a server has', (facts) => [`$SYS.REQ.ACCOUNT.${facts.account}.CLAIMS.LOOKUP`]],
  ],
  subscribe: [],
  neverPublish: [
    [
      'deleting or listing accounts, and other server commands',
      () => ['$SYS.REQ.CLAIMS.DELETE', '$SYS.REQ.CLAIMS.LIST', '$SYS.REQ.SERVER.X.KICK'],
    ],
  ],
  neverSubscribe: [['events of the server', () => ['$SYS.>', '>']]],
};

export const peers: Part = {
  publish: [['removing a node from the cluster', () => ['$JS.API.SERVER.REMOVE']]],
  subscribe: [],
  neverPublish: [
    [
      'any server command but removing a node',
      () => ['$JS.API.META.LEADER.STEPDOWN', '$SYS.REQ.CLAIMS.UPDATE', '$SYS.REQ.SERVER.X.KICK'],
    ],
  ],
  neverSubscribe: [['events of the server', () => ['$SYS.>', '>']]],
};

export const health: Part = {
  publish: [
    [
      'asking a server for its health and JetStream status',
      () => ['$SYS.REQ.SERVER.PING.HEALTHZ', '$SYS.REQ.SERVER.PING.JSZ'],
    ],
  ],
  subscribe: [],
  neverPublish: [
    [
      'server requests other than for health and JetStream status',
      (facts) => [
        `$SYS.REQ.ACCOUNT.${facts.account}.CONNZ`,
        '$SYS.REQ.CLAIMS.UPDATE',
        '$SYS.REQ.SERVER.PING',
        '$SYS.REQ.SERVER.PING.VARZ',
        '$SYS.REQ.SERVER.X.KICK',
        '$SYS.REQ.SERVER.X.RELOAD',
      ],
    ],
  ],
  neverSubscribe: [['events of the server', () => ['$SYS.>', '>']]],
};

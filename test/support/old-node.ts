/** A value for NODE_OPTIONS with which Node.js reports version 24. */
export const AS_NODE_24 = `--require ${JSON.stringify(`${import.meta.dirname}/as-node-24.cjs`)}`;

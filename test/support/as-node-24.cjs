// A preload: see `old-node.ts`.
Object.defineProperty(process.versions, 'node', { value: '24.18.1' });

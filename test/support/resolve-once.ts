/**
 * Resolves each module once for a test file. Node.js resolves every import statement anew, which slows every
 * start. The first import still passes Vitest's loader where a group has it, and so its mocks.
 */
import { registerHooks } from 'node:module';

const resolved = new Map();

registerHooks({
  resolve(specifier, context, next) {
    const { parentURL, conditions } = context;
    if (!parentURL?.endsWith('.ts') || ![...conditions].includes('import')) return next(specifier, context);
    const key = specifier.startsWith('.') ? new URL(specifier, parentURL).href : specifier;
    if (!resolved.has(key)) resolved.set(key, next(specifier, context));
    return { ...resolved.get(key), shortCircuit: true };
  },
});

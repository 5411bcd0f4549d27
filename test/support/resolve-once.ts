/**
 * Resolves each module once for a test file or a program that it starts. Node.js resolves every import statement anew, which slows every
 * start. The first import still passes Vitest's loader where a group has it, and so its mocks. A missing tool is reported with its remedy.
 */
import { registerHooks } from 'node:module';
import { requireTool } from './tools.ts';

const EMPTY_MODULE = { url: 'data:text/javascript,', shortCircuit: true };
const resolved = new Map();

registerHooks({
  resolve(specifier, context, next) {
    const { parentURL, conditions } = context;
    // Two thirds of zod's files translate its messages. It loads the English ones by themselves.
    if (specifier === '../locales/index.js' && parentURL.includes('/zod/v4/')) return EMPTY_MODULE;
    if (!parentURL?.endsWith('.ts') || ![...conditions].includes('import')) return next(specifier, context);
    const key = specifier.startsWith('.') ? new URL(specifier, parentURL).href : specifier;
    if (!resolved.has(key)) {
      requireTool(specifier);
      resolved.set(key, next(specifier, context));
    }
    return { ...resolved.get(key), shortCircuit: true };
  },
});

/** The product under test: this checkout, or the one that `MODEL_CHECKOUT` names. Only its public interfaces. */
import { resolve } from 'node:path';

const checkout = resolve(process.env.MODEL_CHECKOUT || resolve(import.meta.dirname, '../..'));

export const COTAL: string = `${checkout}/bin/cotal`;
export const client: typeof import('../../src/client/client.ts') = await import(`${checkout}/src/client/client.ts`);
export const manager: typeof import('../../src/manager/embed.ts') = await import(`${checkout}/src/manager/embed.ts`);

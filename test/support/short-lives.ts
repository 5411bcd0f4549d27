/** For `node --import`: every credential that would last a day or more lasts LIFE_S seconds. */
import { LIFE_S } from '../../src/domain/auth/profiles.ts';

for (const [profile, seconds] of Object.entries(LIFE_S)) {
  if (seconds >= 86_400) LIFE_S[profile] = Number(process.env.LIFE_S);
}

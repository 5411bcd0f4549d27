// The baseline of `start.bench.ts`: node bare-post.mjs URL CREDENTIAL SUBJECT MESSAGE
import { readFileSync } from 'node:fs';
import { connect, credsAuthenticator } from '@nats-io/transport-node';

const [servers, file, subject, message] = process.argv.slice(2);
const creds = readFileSync(file);
const { sub } = JSON.parse(Buffer.from(/^ey\S+/m.exec(creds)[0].split('.')[1], 'base64url'));
const connection = await connect({ servers, authenticator: credsAuthenticator(creds), inboxPrefix: `_INBOX_${sub}` });
const { seq } = (await connection.request(subject, message, { timeout: 10_000 })).json();
await connection.close();
process.exitCode = seq > 0 ? 0 : 1;

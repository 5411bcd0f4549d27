// @ts-check
/**
 * Passes the messages of the socket on to Stately's inspector in the frame. The socket is opened whenever the frame
 * reports that it is ready: a new socket begins with the definition of every running machine, so none has to be kept.
 */
import { the } from './element.js';

const STATELY = 'https://stately.ai';
const PATIENCE_MS = 5_000;

const frame = the('inspector', HTMLIFrameElement);
const link = the('link', HTMLElement);
link.textContent = 'waiting for stately.ai';
/** @type {WebSocket | undefined} */
let socket;
// A frame of another site reports no failure to load.
const unreached = the('unreached', HTMLElement);
setTimeout(() => {
  unreached.hidden = socket !== undefined;
}, PATIENCE_MS);

window.addEventListener('message', ({ origin, source, data }) => {
  if (origin !== STATELY || source !== frame.contentWindow || data?.type !== '@statelyai.connected') return;
  unreached.hidden = true;
  socket?.close();
  socket = new WebSocket(new URL('socket?whole', location.href.replace(/^http/, 'ws')));
  socket.addEventListener('message', (message) => {
    const seen = JSON.parse(message.data);
    if (seen.type.startsWith('@xstate.')) frame.contentWindow?.postMessage(seen, STATELY);
    else link.textContent = 'handed on';
  });
  socket.addEventListener('close', ({ target }) => {
    if (target === socket) link.textContent = 'the process has gone';
  });
});
// The frame reports only once, so it is loaded after the listener is there.
frame.src = `${STATELY}/inspect`;

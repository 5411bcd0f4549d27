// What an application runs to reach its `cotal session`: node hook.cjs <socket> [monitor]
//
// It sends one line, and prints what comes back until the session closes the socket. A tool call waits for it, so it
// is plain JavaScript and loads nothing of ours. It never fails: an application would show that at every tool call.
const { readFileSync } = require('node:fs');
const { connect } = require('node:net');

const [path, kind] = process.argv.slice(2);
/** Enough to recognize the prompt with which the session wakes the application. */
const PROMPT_CHARS = 200;

/** The input of a hook also has whole results of tools, which the session does not need. */
function hookCall() {
  const { hook_event_name, session_id, agent_id, prompt_id, prompt } = JSON.parse(readFileSync(0, 'utf8'));
  return {
    kind: 'hook',
    event: hook_event_name,
    conversation: session_id,
    turn: prompt_id,
    // Gemini CLI sets this variable for the commands of its shell, and not for its own hooks.
    isSubagent: Boolean(agent_id || process.env.GEMINI_CLI),
    prompt: prompt?.slice(0, PROMPT_CHARS),
  };
}

process.on('uncaughtException', () => process.exit(0));
const line = `${JSON.stringify(kind === undefined ? hookCall() : { kind })}\n`;
const socket = connect(path);
socket.write(line);
socket.pipe(process.stdout);

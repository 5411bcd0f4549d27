/** Says what to do after the provider plane has refused a link for good. */
import type { Failure } from '../../machines/provider/provider-link.machine.ts';
import { NO_TOKEN_MADE } from '../../provider/link/tokens.ts';
import { KEY_REFUSALS } from '../../provider/link/workspace-key.ts';

export function refusalAdvice({ code, message }: Failure): string {
  if (KEY_REFUSALS.includes(code))
    return 'The stored token is unchanged. Correct COTAL_WORKSPACE_KEY, or give the node of another workspace its own --node-id.';
  // A request for a new token sends the workspace key. So if that request gets one of these codes, the key is wrong.
  if (['unauthorized', 'forbidden'].includes(code) && message.startsWith(NO_TOKEN_MADE))
    return 'No message was lost. Correct COTAL_WORKSPACE_KEY.';
  if (['unauthorized', 'node_token_proof_required'].includes(code))
    return 'No message was lost. Run the command again with a valid token for the node.';
  if (['invalid_request', 'node_name_conflict'].includes(code))
    return "No message was lost. The node's name is its id, unless you give --node-name.";
  return 'No message was lost.';
}

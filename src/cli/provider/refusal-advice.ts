/** Says what to do after the provider plane has refused a link for good. */
import type { Failure } from '../../machines/provider/provider-link.machine.ts';
import { NO_TOKEN_MADE } from '../../provider/link/tokens.ts';
import { KEY_REFUSALS } from '../../provider/link/workspace-key.ts';

export function refusalAdvice({ code, message }: Failure): string {
  if (KEY_REFUSALS.includes(code))
    return 'The stored token is unchanged. Correct COTAL_WORKSPACE_KEY, or give the node of another workspace its own --node-id.';
  // The request for a new token is authorized by the workspace key, so there these codes mean that the key was refused.
  if (['unauthorized', 'forbidden'].includes(code) && message.startsWith(NO_TOKEN_MADE))
    return 'No message was lost. Correct COTAL_WORKSPACE_KEY.';
  if (['unauthorized', 'node_token_proof_required'].includes(code))
    return 'No message was lost. Run the command again with a valid token for the node.';
  if (['invalid_request', 'node_name_conflict'].includes(code))
    return "No message was lost. The node's name is its id, unless you give --node-name.";
  return 'No message was lost.';
}

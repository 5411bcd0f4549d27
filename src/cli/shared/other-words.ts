/** Words that are commands in other tools. Commander would suggest the nearest spelling, such as `restore` for `restart`. */

const RETIRE = 'to remove an agent, run "cotal agent retire NAME"';
const LOGS = 'the logs are the files .cotal/*.log of the workspace; "cotal history" shows what was posted';

const MEANT: Readonly<Record<string, string>> = {
  'cotal start': 'to start the mesh, run "cotal up --detach"',
  'cotal stop': 'to stop the mesh, run "cotal down"',
  'cotal restart': 'to restart the mesh, run "cotal down", then "cotal up --detach"',
  'cotal log': LOGS,
  'cotal logs': LOGS,
  'cotal send': 'to send a post, run "cotal post"; "cotal ask" also waits for a reply',
  'cotal version': 'to see the version, run "cotal --version"',
  'cotal agent rm': RETIRE,
  'cotal agent remove': RETIRE,
  'cotal agent delete': RETIRE,
};

/** Replaces the suggestion in commander's message, if the unknown command below `parent` is such a word. */
export function withMeantCommand(message: string, parent: string): string {
  const [unknown, typed = ''] = /^unknown command '(\w+)'/.exec(message) ?? [];
  const meant = MEANT[`${parent} ${typed.toLowerCase()}`];
  return meant === undefined ? message : `${unknown}; ${meant}`;
}

import type { Program, Restart, Supervised } from './supervision.ts';

/** Draws the tree of actors from left to right: a cluster for each program, and in it a box for each kind of actor. */

const restarts: Record<Restart, { readonly text: string; readonly color: string }> = {
  never: { text: 'the parent ends too', color: '#9b2226' },
  always: { text: 'restarted', color: '#0b6e4f' },
  backoff: { text: 'restarted with back-off', color: '#1d4e89' },
  'per-item': { text: 'one for each item', color: '#7a5195' },
};

const plain = (text: string): string => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');

function box(actor: Supervised, path: string, isMachine: boolean, order: number | undefined): string {
  const per =
    actor.per === undefined ? '' : ` <font color="${restarts['per-item'].color}">× ${plain(actor.per)}</font>`;
  const number = order === undefined ? '' : `<font color="#7b8794" point-size="9">${order}. </font>`;
  const about = `<font point-size="9" color="#52606d">${plain(actor.about)}</font>`;
  return `"${path}" [label=<${number}<b>${plain(actor.name)}</b>${per}<br align="left"/>${about}<br align="left"/>>, style="rounded,filled${isMachine ? '' : ',dashed'}"]`;
}

/** A machine that several others start has one box, with an arrow from each. */
function draw(actor: Supervised, program: string, machines: ReadonlySet<string>, order?: number): string[] {
  const idOf = ({ name, per = '' }: Supervised): string => `${program}/${name}/${per}`;
  const path = idOf(actor);
  const children = actor.children ?? [];
  const ordered = children.filter(({ restart }) => restart !== 'per-item');
  return [
    box(actor, path, machines.has(actor.name), order),
    // Graphviz fills a column from the bottom.
    ...[...children].reverse().flatMap((child) => {
      const { color } = restarts[child.restart];
      const below = idOf(child);
      const style = child.restart === 'per-item' ? ', style=dashed' : '';
      return [
        ...draw(child, program, machines, child.restart === 'per-item' ? undefined : ordered.indexOf(child) + 1),
        `"${path}":e -> "${below}":w [color="${color}"${style}]`,
      ];
    }),
  ];
}

/** @param machines names of the machines in the catalogue; other actors get a dashed border */
export function systemDot(programs: readonly Program[], machines: ReadonlySet<string>): string {
  const legend = Object.values(restarts).map(
    ({ text, color }) => `<tr><td align="left"><font color="${color}">━━</font>  ${text}</td></tr>`,
  );
  return [
    'digraph {',
    'graph [rankdir=LR, fontname="Helvetica", fontsize=12, nodesep=0.12, ranksep=0.7, pad=0.3, bgcolor="white", splines=true]',
    'node [shape=box, style="rounded,filled", fillcolor="#ffffff", color="#1f2933", fontname="Helvetica", fontsize=12, margin="0.12,0.06"]',
    'edge [color="#7b8794", arrowsize=0.6, penwidth=1.4]',
    `"(legend)" [shape=plain, fillcolor="white", label=<<table border="0" cellspacing="2"><tr><td align="left"><b>when a child ends</b></td></tr>${legend.join('')}<tr><td align="left">numbers: the order of the start</td></tr><tr><td align="left">dashed box: not a state machine</td></tr></table>>]`,
    ...[...programs]
      .reverse()
      .map(({ name, roots }) =>
        [
          `subgraph "cluster_${name}" {`,
          `label=<<b>${plain(name)}</b>>; labeljust=l; style="rounded,filled"; color="#cbd2d9"; fillcolor="#f7f9fb"; margin=12;`,
          ...new Set([...roots].reverse().flatMap((root) => draw(root, name, machines))),
          '}',
        ].join('\n'),
      ),
    '}',
    '',
  ].join('\n');
}

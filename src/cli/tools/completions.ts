/**
 * Generates the completion scripts. Names of agents and channels are not completed, because that would have to run
 * `cotal`.
 */
import { quoted } from '../../domain/terminal-text.ts';
import type { CommandInfo, OptionInfo } from './command-info.ts';

export const shells = ['bash', 'zsh', 'fish'] as const;
export type Shell = (typeof shells)[number];

export const completionsFor = (shell: Shell, commands: readonly CommandInfo[]): string => {
  switch (shell) {
    case 'bash':
      return bash(commands);
    case 'zsh':
      return zsh(commands);
    case 'fish':
      return fish(commands);
  }
};

const keyOf = ({ path }: CommandInfo): string => path.join(' ');
const sharedOf = (commands: readonly CommandInfo[]): readonly OptionInfo[] =>
  commands.find(({ path }) => path.length === 0)?.options ?? [];

/** The options of a command, including the shared ones. */
const optionsOf = (one: CommandInfo, commands: readonly CommandInfo[]): readonly OptionInfo[] =>
  one.path.length === 0 ? one.options : [...one.options, ...sharedOf(commands)];

const longest = ({ long, short }: OptionInfo): string[] => (short === undefined ? [long] : [long, short]);

/**
 * For bash and zsh: finds the command in the words before the cursor, such as `agent add`. Leaves `i` at the first `--`, or else
 * at the cursor. Sets `given` if the command has an argument already.
 */
const walk = (words: string, from: number, to: string) => `  local at='' given='' word
  for ((i = ${from}; i < ${to}; i++)); do
    word=\${${words}[i]}
    [[ $word == -- ]] && break
    case "$known" in *"|\${at:+$at }$word|"*) at="\${at:+$at }$word"; continue ;; esac
    [[ $word == -?* || $word == [=:@]* || $valued == *"|\${${words}[i - 1]}|"* ]] || given=1
  done`;

/**
 * For bash and zsh: a test that holds if the word at the cursor should be completed as a file. In a command that runs a program,
 * an empty word before `--` is completed as an option.
 */
const FILE_TEST = { file: '[[ $cur != -* && -z $given ]]', program: '[[ $cur == [^-]* ]]' } as const;

/**
 * The options that take a value, in the commands that take a file. The word after one of them is not the command's file.
 * `=`, `:` and `@` are listed too, because bash splits a value at those characters.
 */
function valued(commands: readonly CommandInfo[]): string {
  const options = commands.filter(({ takes }) => takes === 'file').flatMap((one) => optionsOf(one, commands));
  const names = new Set(options.filter(({ takes }) => takes !== 'nothing').flatMap(longest));
  return `|${[...names, '=', ':', '::', '@'].join('|')}|`;
}

const known = (commands: readonly CommandInfo[]): string =>
  `|${commands
    .map(keyOf)
    .filter((key) => key !== '')
    .join('|')}|`;

/** Tells bash to complete file names. bash 3.2, which macOS ships, has no `compopt`, and completes nothing there. */
const BASH_FILES = 'compopt -o default 2>/dev/null; COMPREPLY=()';

/**
 * A pattern for the names that need quoting. They are not offered as programs, because bash inserts a name as it is, and
 * even `compopt -o filenames` leaves a `$` unquoted.
 */
const NEEDS_QUOTING = `*[[:space:][:cntrl:]${'!"#$&\'()*;<>?[\\]`{|}~'.replace(/./g, '\\$&')}]*`;

function bash(commands: readonly CommandInfo[]): string {
  const cases = commands.map((one) => {
    const options = optionsOf(one, commands);
    const taking = options.flatMap((option) => {
      const names = longest(option).join('|');
      if (option.takes === 'nothing') return [];
      const reply =
        option.takes === 'file'
          ? BASH_FILES
          : option.takes === 'anything'
            ? 'COMPREPLY=()'
            : `COMPREPLY=($(compgen -W ${quoted(option.takes.join(' '))} -- "\${cur#=}"))`;
      return [`        ${names}) ${reply}; return ;;`];
    });
    const words = [...one.below.map(({ name }) => name), ...one.words, ...options.map(({ long }) => long), '--help'];
    return [
      `    ${quoted(keyOf(one))})`,
      ...(one.takes === 'program' ? ['      if ((i < COMP_CWORD)); then _cotal_program; return; fi'] : []),
      ...(taking.length === 0 ? [] : ['      case "$prev" in', ...taking, '      esac']),
      ...(one.takes ? [`      if ${FILE_TEST[one.takes]}; then ${BASH_FILES}; return; fi`] : []),
      `      COMPREPLY=($(compgen -W ${quoted(words.join(' '))} -- "$cur")) ;;`,
    ].join('\n');
  });
  return `# cotal completions for bash: eval "$(cotal completion bash)"
_cotal_program() {
  ${BASH_FILES}
  if ((i + 1 == COMP_CWORD)) && [[ $cur != *[/~]* ]]; then COMPREPLY=($(compgen -c -X ${quoted(NEEDS_QUOTING)} -- "$cur")); fi
}
_cotal() {
  local cur=\${COMP_WORDS[COMP_CWORD]} prev=\${COMP_WORDS[COMP_CWORD - 1]} i
  # bash splits --option=value into three words.
  [[ $prev == = && $cur != -* ]] && prev=\${COMP_WORDS[COMP_CWORD - 2]}
  local known=${quoted(known(commands))} valued=${quoted(valued(commands))}
${walk('COMP_WORDS', 1, 'COMP_CWORD')}
  case "$at" in
${cases.join('\n')}
  esac
}
complete -F _cotal cotal
`;
}

function zsh(commands: readonly CommandInfo[]): string {
  const told = (name: string, about: string) => quoted(`${name.replaceAll(':', '\\:')}:${about}`);
  const cases = commands.map((one) => {
    const options = optionsOf(one, commands);
    const taking = options.flatMap((option) => {
      if (option.takes === 'nothing') return [];
      const names = longest(option).join('|');
      const reply =
        option.takes === 'file' ? '_files' : option.takes === 'anything' ? ':' : `compadd -- ${option.takes.join(' ')}`;
      return [`        ${names}) compset -P 1 '--*='; ${reply}; return ;;`];
    });
    const words = [
      ...one.below.map(({ name, about }) => told(name, about)),
      ...one.words.map((word) => told(word, '')),
      ...options.map(({ long, about }) => told(long, about)),
      told('--help', 'what it does, with examples'),
    ];
    return [
      `    ${quoted(keyOf(one))})`,
      ...(one.takes === 'program' ? ['      if ((i < CURRENT)); then compset -n $((i + 1)); _normal; return; fi'] : []),
      ...(taking.length === 0 ? [] : ['      case "$prev" in', ...taking, '      esac']),
      ...(one.takes ? [`      if ${FILE_TEST[one.takes]}; then _files; return; fi`] : []),
      `      offered=(${words.join(' ')}) ;;`,
    ].join('\n');
  });
  return `#compdef cotal
# cotal completions for zsh: cotal completion zsh > "\${fpath[1]}/_cotal"
_cotal() {
  local cur=$PREFIX prev=\${words[CURRENT - 1]} i
  [[ $cur == --*=* ]] && prev=\${cur%%=*}
  local -a offered
  local known=${quoted(known(commands))} valued=${quoted(valued(commands))}
${walk('words', 2, 'CURRENT')}
  case "$at" in
${cases.join('\n')}
  esac
  _describe 'cotal' offered
}
if [ "$funcstack[1]" = "_cotal" ]; then _cotal "$@"; else compdef _cotal cotal; fi
`;
}

function fish(commands: readonly CommandInfo[]): string {
  const at = (one: CommandInfo) => `-n ${quoted(`test "$(__cotal_at)" = "${keyOf(one)}"`)}`;
  const lines = commands.flatMap((one) => [
    ...one.below.map(({ name, about }) => `complete -c cotal -f ${at(one)} -a ${name} -d ${quoted(about)}`),
    ...(one.words.length === 0 ? [] : [`complete -c cotal -f ${at(one)} -a ${quoted(one.words.join(' '))}`]),
    ...(one.takes ? [`complete -c cotal -F ${at(one)}`] : []),
    ...(one.takes === 'program' ? [`complete -c cotal ${at(one)} -a '(__cotal_program)'`] : []),
    ...one.options.map(({ long, short, about, takes }) =>
      [
        'complete -c cotal',
        ...(one.path.length === 0 ? [] : [at(one)]),
        `-l ${long.slice(2)}`,
        ...(short === undefined ? [] : [`-s ${short.slice(1)}`]),
        ...(takes === 'nothing' ? [] : takes === 'file' ? ['-r -F'] : ['-x']),
        ...(typeof takes === 'string' ? [] : [`-a ${quoted(takes.join(' '))}`]),
        `-d ${quoted(about)}`,
      ].join(' '),
    ),
  ]);
  return `# cotal completions for fish: cotal completion fish | source
function __cotal_at
  set -l at ''
  for word in (commandline -opc)[2..]
    set -l next (string trim -- "$at $word")
    if contains -- "$next" ${commands
      .map(keyOf)
      .filter((key) => key !== '')
      .map(quoted)
      .join(' ')}
      set at $next
    end
  end
  echo $at
end
function __cotal_program
  set -l words (commandline -opc)
  contains -- -- $words[1..-2]; and return
  test $words[-1] = --; and __fish_complete_command
end
complete -c cotal -f
complete -c cotal -l help -s h -d 'what it does, with examples'
${lines.join('\n')}
`;
}

// Generates the shell completion scripts and the manual page from the declarations of the commands.
import type { Command } from 'commander'

export const shells = ['bash', 'zsh', 'fish'] as const
export type Shell = (typeof shells)[number]

interface Entry {
  /** The words that lead to a command, such as `pin add`; empty for the program itself. */
  path: string
  command: Command
}

function entriesOf(command: Command, path = ''): Entry[] {
  const below = command.commands.flatMap((child) => entriesOf(child, `${path} ${child.name()}`.trim()))
  return [{ path, command }, ...below]
}

const flagsOf = (command: Command) => command.options.flatMap(({ long }) => long ?? [])

/** The paths of all commands below the program. */
const pathsOf = (entries: readonly Entry[]) => entries.map(({ path }) => path).filter((path) => path !== '')

/** Returns a script for the shell to source. Where no command or flag matches, it completes file names. */
export function completionFor(shell: Shell, program: Command): string {
  if (shell === 'fish') return fish(program)

  const entries = entriesOf(program)
  const quotedPaths = pathsOf(entries).map((path) => `'${path}'`)
  const cases = entries.map(({ path, command }) => {
    const words = [...command.commands.map((child) => child.name()), ...flagsOf(command)]
    return `    '${path}') words='${words.join(' ')}' ;;`
  })

  const bash = `_potluck() {
  local current="\${COMP_WORDS[COMP_CWORD]}" path='' words='' word at
  for ((at = 1; at < COMP_CWORD; at++)); do
    word="\${path:+$path }\${COMP_WORDS[at]}"
    case "$word" in
      ${quotedPaths.join(' | ')}) path="$word" ;;
    esac
  done
  case "$path" in
${cases.join('\n')}
  esac
  COMPREPLY=($(compgen -W "$words ${flagsOf(program).join(' ')}" -- "$current"))
}
complete -o default -F _potluck potluck
`
  return shell === 'zsh' ? `autoload -U +X bashcompinit && bashcompinit\n${bash}` : bash
}

function fish(program: Command): string {
  const entries = entriesOf(program)
  const quoted = (text: string) => `'${text.replace(/[\\']/g, '\\$&')}'`

  const lines: string[] = []
  for (const { path, command } of entries) {
    const here = `complete -c potluck -n ${quoted(`__potluck_at '${path}'`)}`
    for (const child of command.commands) lines.push(`${here} -f -a ${child.name()} -d ${quoted(child.description())}`)

    for (const { long, description, required } of command.options) {
      const needsValue = required ? ' -r' : ''
      if (long) lines.push(`${here} -l ${long.slice(2)}${needsValue} -d ${quoted(description)}`)
    }
  }

  return `function __potluck_at
  set -l path
  for word in (commandline -opc)[2..]
    set -l next (string trim -- "$path $word")
    contains -- "$next" ${pathsOf(entries).map(quoted).join(' ')}; and set path "$next"
  end
  test "$path" = "$argv[1]"
end
${lines.join('\n')}
`
}

/** The manual page, in troff format. */
export function manualPage(program: Command, { version, exits }: { version: string; exits: string }): string {
  const runnable = entriesOf(program).filter(
    ({ command }) => command.commands.length === 0 || command.registeredArguments.length > 0,
  )
  const options = (command: Command) =>
    command.options.map(({ flags, description }) => `.TP\n\\fB${roff(flags)}\\fR\n${roff(description)}`)
  const commands = runnable.map(({ path, command }) => {
    const usage = roff(command.usage().replace('[options] ', '').replace('[command] ', ''))
    return [`.SS potluck ${path} ${usage}`, `${roff(command.description())}.`, ...options(command)].join('\n')
  })

  return `.TH POTLUCK 1 "" "potluck ${version}"
.SH NAME
potluck \\- ${roff(program.description())}
.SH SYNOPSIS
\\fBpotluck\\fR [options] \\fIcommand\\fR
.SH OPTIONS
${options(program).join('\n')}
.SH COMMANDS
${commands.join('\n')}
.SH EXIT STATUS
${roff(exits)}
`
}

/** Escapes the characters that troff would interpret. */
function roff(text: string): string {
  return text
    .replace(/\\/g, '\\e')
    .replace(/-/g, '\\-')
    .replace(/^([.'])/gm, '\\&$1')
}

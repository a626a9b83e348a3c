// `potluck completion` and `potluck man`: print a shell completion script and the manual page.
import { NodeError } from '../../peer/home/errors.ts'
import { version } from '../../peer/home/version.ts'
import { define, exitHelp, type Register } from '../define.ts'
import { completionFor, manualPage, shells } from '../shell-help.ts'

export const registerShell: Register = (parent) => {
  define(parent, {
    name: 'completion',
    args: '<shell>',
    summary: `print a shell completion script: ${shells.join(', ')}`,
    examples: [
      'potluck completion bash > ~/.local/share/bash-completion/completions/potluck',
      'potluck completion zsh >> ~/.zshrc',
      'potluck completion fish > ~/.config/fish/completions/potluck.fish',
    ],
    async action({ output }, [given]) {
      const shell = shells.find((known) => known === given)
      if (!shell)
        throw new NodeError(
          'REQUEST_INVALID',
          `'${given}' is not a supported shell; choose one of ${shells.join(', ')}`,
        )

      const text = completionFor(shell, parent)
      await output.result({ shell, text }, text.trimEnd())
    },
  })

  define(parent, {
    name: 'man',
    summary: 'print the manual page',
    examples: ['potluck man | man -l -'],
    async action({ output }) {
      const text = manualPage(parent, { version, exits: exitHelp.replace(/^\s*Exit codes: /, '') })
      await output.result({ text }, text.trimEnd())
    },
  })
}

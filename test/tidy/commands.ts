// Checks that storage, consensus, network and folder code names no command of the CLI. It takes those from src/advice.
import { commandNames } from './promises.ts'
import { type Finding, lineOf, nodesOf, type Source } from './source.ts'

/** Hash and signature domains that only look like commands, by file. They are part of formats, and must never change. */
const domains: Record<string, string> = {
  'src/core/sealed.ts': 'potluck folder ',
  'src/network/p2p/secrets/invite.ts': 'potluck invite',
  'src/network/p2p/secrets/keys.ts': 'potluck key id 1',
  'src/network/rights/keys.ts': 'potluck folder keys 1\n',
}

export function suggestedCommands(sources: Source[]): Finding[] {
  // After a quote, anything counts as a command, even a computed or misspelled one.
  const command = new RegExp(`'potluck |\\bpotluck (${commandNames(sources).filter(Boolean).join('|')})\\b`)
  return sources
    .filter(({ path }) => /^src\/(core|content|network|folders)\//.test(path))
    .flatMap((source) =>
      nodesOf(source.program).flatMap(({ node }) => {
        const text = node.type === 'TemplateElement' ? (node.value as { cooked: unknown }).cooked : node.value
        if (typeof text !== 'string' || !command.test(text) || text === domains[source.path]) return []
        return [
          `${source.path}:${lineOf(source, node.start)}: this string names a command; move the advice to src/advice`,
        ]
      }),
    )
}

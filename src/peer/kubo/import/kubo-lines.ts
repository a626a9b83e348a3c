// Reads the lines of a denylist as Kubo does, which is more lenient than `deny import`, and rewrites them as plain rules
// that every member reads alike. No I/O.
import { parseCidInAnyBase } from '../../../core/any-base-cid.ts'
import { type ListLine, parseList, parseRule } from '../../node/deny/format.ts'

/** Undefined if the line cannot be taken. */
export function kuboRuleIn(line: string): string | undefined {
  // The first word is the rule, whatever follows it.
  const [word = '', ...rest] = line
    .replace(/\s#.*/s, '')
    .trimEnd()
    .split(/[\s\u0085]+/)
  const [, sign = '', item = ''] = /^([!+-]?)(.*)$/s.exec(word)!

  // Kubo takes any other word for a path. Prose and a bare CID rather show a rule that was meant to block and never did.
  if (!item.startsWith('/')) {
    const isProse = !/[/.*]/.test(item) && !rest.every((hint) => /.[:=]/.test(hint))
    if (item === '' || isProse || parseCidInAnyBase(item)) return undefined
  }

  const text = item.startsWith('/') ? word : `${sign}/${item}`
  const rule = parseRule(text)
  if (rule?.kind !== 'path' || rule.path !== '*' || rule.isException) return rule && text

  // For Kubo, a path that is a star matches everything, even if it is encoded.
  const everything = text.replace(/\/(\*|%2a)[/*]*$/i, '/*')
  return parseRule(everything) && everything
}

/** Yields the rules, one on each line. Throws as `parseList` does. */
export async function* rewrittenList(
  bytes: AsyncIterable<Uint8Array>,
  onInvalid: (line: ListLine) => void,
): AsyncGenerator<Uint8Array> {
  for await (const lines of parseList(bytes)) {
    let text = ''
    for (const line of lines) {
      const rule = kuboRuleIn(line.text)
      if (rule === undefined) onInvalid(line)
      else text += `${rule}\n`
    }
    if (text !== '') yield Buffer.from(text)
  }
}

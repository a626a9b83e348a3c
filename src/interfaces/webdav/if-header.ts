// Parses and evaluates the If header of RFC 4918, section 10.4. Pure.
import { davLimits } from './limits.ts'
import { Refusal } from './refusal.ts'

export interface Condition {
  readonly kind: 'token' | 'etag'
  /** An entity tag keeps its quotes. */
  readonly value: string
  readonly isNegated: boolean
}

/** The header holds if all conditions of any one list do. */
export interface ConditionList {
  /** The resource that the conditions apply to; undefined for the target of the request. */
  readonly url: string | undefined
  readonly conditions: readonly Condition[]
}

const malformed = (): Refusal => new Refusal(400, 'the If header is malformed')

export function parseIf(header: string): ConditionList[] {
  let rest = header.trim()
  const take = (pattern: RegExp): string | undefined => {
    const found = pattern.exec(rest)
    if (found) rest = rest.slice(found[0].length).trimStart()
    return found ? (found[1] ?? found[0]) : undefined
  }
  const lists: ConditionList[] = []
  let count = 0
  do {
    const tag = take(/^<([^<>]+)>/)
    const previous = lists.at(-1)
    // A list may name a resource only if the first list does. A list that names none inherits the previous one's.
    if (!take(/^\(/) || (tag && previous && !previous.url)) throw malformed()
    const conditions: Condition[] = []
    do {
      if (++count > davLimits.conditionsMax)
        throw new Refusal(400, `the If header has more than ${davLimits.conditionsMax} conditions`)
      const isNegated = take(/^not(?=[\s<[])/i) !== undefined
      const etag = take(/^\[\s*((?:W\/)?"[^"]*")\s*\]/)
      // Windows may omit the angle brackets.
      const value = etag ?? take(/^<([^<>\s]+)>/) ?? take(/^[a-z]+:[^<>\s()[\]]+/i)
      if (value === undefined) throw malformed()
      conditions.push({ kind: etag ? 'etag' : 'token', value, isNegated })
    } while (!take(/^\)/))
    lists.push({ url: tag ?? previous?.url, conditions })
  } while (rest !== '')
  return lists
}

export function holds({ conditions }: ConditionList, state: { etag: string | undefined; tokens: string[] }): boolean {
  return conditions.every(
    ({ kind, value, isNegated }) =>
      isNegated !== (kind === 'etag' ? value === state.etag : state.tokens.includes(value)),
  )
}

/** A lock token counts as submitted wherever it appears in the If header, even negated. */
export function tokensIn(lists: readonly ConditionList[]): Set<string> {
  return new Set(
    lists.flatMap(({ conditions }) => conditions.flatMap(({ kind, value }) => (kind === 'token' ? value : []))),
  )
}

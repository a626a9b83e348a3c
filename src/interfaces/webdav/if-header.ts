// Parses and evaluates the If header of RFC 4918, section 10.4. It is a series of lists such as
// `<URL> (<LOCK_TOKEN> Not ["ETAG"])`, where the URL is optional. Pure.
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
  const scanner = new HeaderScanner(header)
  const lists: ConditionList[] = []
  let conditionCount = 0

  do {
    const url = scanner.take(/^<([^<>]+)>/)
    const previous = lists.at(-1)
    // A list may name a resource only if the first list does. A list that names none inherits the previous one's.
    if (url && previous && !previous.url) throw malformed()

    const conditions = takeConditions(scanner, davLimits.conditionsMax - conditionCount)
    conditionCount += conditions.length
    lists.push({ url: url ?? previous?.url, conditions })
  } while (!scanner.isAtEnd)

  return lists
}

/** Takes one to `countMax` conditions in parentheses. */
function takeConditions(scanner: HeaderScanner, countMax: number): Condition[] {
  if (!scanner.take(/^\(/)) throw malformed()

  const conditions: Condition[] = []
  do {
    if (conditions.length >= countMax)
      throw new Refusal(400, `the If header has more than ${davLimits.conditionsMax} conditions`)
    conditions.push(takeCondition(scanner))
  } while (!scanner.take(/^\)/))

  return conditions
}

/** Takes an optional `Not`, and then an entity tag in square brackets or a lock token in angle brackets. */
function takeCondition(scanner: HeaderScanner): Condition {
  const isNegated = scanner.take(/^not(?=[\s<[])/i) !== undefined

  const etag = scanner.take(/^\[\s*((?:W\/)?"[^"]*")\s*\]/)
  if (etag) return { kind: 'etag', value: etag, isNegated }

  // Windows may omit the angle brackets.
  const token = scanner.take(/^<([^<>\s]+)>/) ?? scanner.take(/^[a-z]+:[^<>\s()[\]]+/i)
  if (token === undefined) throw malformed()
  return { kind: 'token', value: token, isNegated }
}

class HeaderScanner {
  #rest: string

  constructor(text: string) {
    this.#rest = text.trim()
  }

  get isAtEnd(): boolean {
    return this.#rest === ''
  }

  /** Consumes a match and the spaces after it. Returns its first group, or the whole match if it has none. */
  take(pattern: RegExp): string | undefined {
    const found = pattern.exec(this.#rest)
    if (!found) return undefined

    this.#rest = this.#rest.slice(found[0].length).trimStart()
    return found[1] ?? found[0]
  }
}

export function holds({ conditions }: ConditionList, state: { etag: string | undefined; tokens: string[] }): boolean {
  return conditions.every(({ kind, value, isNegated }) => {
    const matches = kind === 'etag' ? value === state.etag : state.tokens.includes(value)
    return isNegated ? !matches : matches
  })
}

/** A lock token counts as submitted wherever it appears in the If header, even negated. */
export function tokensIn(lists: readonly ConditionList[]): Set<string> {
  const conditions = lists.flatMap((list) => list.conditions)
  return new Set(conditions.filter(({ kind }) => kind === 'token').map(({ value }) => value))
}

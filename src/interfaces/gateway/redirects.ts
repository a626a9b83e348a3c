// Parses and applies a web site's `_redirects` file, whose rules handle requests for paths that do not exist. Pure.
// Format: https://specs.ipfs.tech/http-gateways/web-redirects-file/

import { gatewayLimits } from './limits.ts'
import { Refused } from './reply.ts'
import { decodedOnce } from './request.ts'

export interface Rule {
  /** URL-encoded path segments. `:name` matches any one segment, and a final `*` matches the rest. */
  from: string[]
  to: string
  status: number
}

const redirectStatuses = [301, 302, 303, 307, 308]
const pageStatuses = [200, 404, 410, 451]

/** Throws Refused with the line that is wrong. */
export function rulesIn(text: string): Rule[] {
  const rules: Rule[] = []
  for (const [index, line] of text.split(/\r?\n/).entries()) {
    const content = line.trim()
    if (content !== '' && !content.startsWith('#')) rules.push(ruleOf(content, index + 1))
  }
  return rules
}

function ruleOf(line: string, lineNumber: number): Rule {
  const wrong = (why: string) => badRedirects(`line ${lineNumber}: ${why}`)

  const [from = '', to, code = '301', ...more] = line.split(/\s+/)
  if (to === undefined || more.length > 0) throw wrong('a rule must have the form /from /to 301')
  if (!from.startsWith('/') || /\*./.test(from)) throw wrong(`'${from}' is not a path, or has a '*' before its end`)

  const status = /^\+?\d+$/.test(code) ? Number(code) : 0
  if (![...redirectStatuses, ...pageStatuses].includes(status)) throw wrong(`'${code}' is not a supported status code`)

  // A URL with the status of a page asks for a proxy. Other hosts offer that, so it fails only the paths that it matches.
  const isTarget = /^(\/|(https?|ipfs|ipns):)/i.test(to)
  if (!isTarget || decodedOnce(pathOf(to)) === undefined) throw wrong(`'${to}' is neither a path nor a URL`)

  // Percent-encode what is not printable ASCII, so that the target fits in a header.
  return { from: namesOf(from), to: to.replace(/[^\x21-\x7e]+/g, encodeURIComponent), status }
}

export function badRedirects(why: string): Refused {
  return new Refused(500, `could not parse _redirects: ${why}`)
}

export interface Redirected {
  /** The HTTP status. If `isMoved`, `to` is a redirect target; otherwise it is a file of the same site to serve. */
  status: number
  to: string
  isMoved: boolean
}

/**
 * Applies the first rule that matches the undecoded path. As in Kubo, a final slash makes no difference, and `/a/*` does
 * not match `/a`, unless no other rule does. Throws Refused if the resulting target is too long.
 */
export function redirected(rules: Rule[], path: string): Redirected | undefined {
  const names = namesOf(path)
  const splatRules = rules.filter(({ from }) => from.at(-1) === '*')

  return applyFirst(rules, names) ?? applyFirst(splatRules, [...names, ''])
}

function applyFirst(rules: Rule[], names: string[]): Redirected | undefined {
  for (const { from, to, status } of rules) {
    const values = match(from, names)
    if (values) return { status, to: filledIn(to, values), isMoved: redirectStatuses.includes(status) }
  }

  return undefined
}

/** Passes the visitor's query on to a redirect's target. It replaces the target's parameters of the same names. */
export function withQuery(target: string, query: URLSearchParams): string {
  if (query.size === 0) return target

  const [, path, search, fragment] = /^([^?#]*)([^#]*)(.*)$/s.exec(target)!
  const kept = [...new URLSearchParams(search)].filter(([name]) => !query.has(name))
  return `${path}?${new URLSearchParams([...kept, ...query])}${fragment}`
}

function filledIn(target: string, values: Map<string, string>): string {
  // The longest first, so that `:id` does not replace the beginning of `:idea`.
  const names = [...values.keys()].sort((a, b) => b.length - a.length)
  const placeholders = new RegExp(`:(${names.map((name) => RegExp.escape(name)).join('|')})`, 'g')

  // Substituting a long path for many placeholders could exhaust memory.
  let room = gatewayLimits.headerBytesMax
  const filled = target.replace(placeholders, (_, name: string) => {
    const value = values.get(name)!
    room -= value.length
    if (room < 0) throw badRedirects('the target of a rule is too long')
    return value
  })

  // Collapse leading slashes, or a crafted path could turn the target into `//other.host`.
  return /^\/(?!\/)/.test(target) ? filled.replace(/^[/\\]+/, '/') : filled
}

function pathOf(target: string): string {
  return target.split(/[?#]/, 1)[0]!
}

function namesOf(path: string): string[] {
  return path.replace(/\/$/, '').split('/').slice(1)
}

/** The values of the pattern's placeholders, by name. Undefined if the path does not match. */
function match(from: string[], names: string[]): Map<string, string> | undefined {
  const found = new Map([['splat', '']])

  for (const [index, expected] of from.entries()) {
    const name = names[index]
    if (name === undefined) return undefined
    if (expected === '*') return found.set('splat', names.slice(index).join('/'))

    if (/^:./.test(expected)) found.set(expected.slice(1), name)
    else if (decodedOnce(expected) !== decodedOnce(name)) return undefined
  }

  return names.length === from.length ? found : undefined
}

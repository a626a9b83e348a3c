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

  const status = /^\d{3}$/.test(code) ? Number(code) : 0
  const isRedirect = redirectStatuses.includes(status)
  if (!isRedirect && !pageStatuses.includes(status)) throw wrong(`'${code}' is not a supported status code`)

  // A path starts with exactly one slash. With two it would name another host.
  const isPath = /^\/(?!\/)/.test(to)
  const isTarget = isPath || (isRedirect && /^https?:\/\//.test(to))
  if (!isTarget || decodedOnce(to) === undefined) throw wrong(`'${to}' is not a valid target for this rule`)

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

/** Applies the first rule that matches the undecoded path. Throws Refused if the resulting target is too long. */
export function redirected(rules: Rule[], path: string): Redirected | undefined {
  const names = namesOf(path)

  for (const { from, to, status } of rules) {
    const values = match(from, names)
    if (values) return { status, to: filledIn(to, values), isMoved: redirectStatuses.includes(status) }
  }

  return undefined
}

function filledIn(target: string, values: Map<string, string>): string {
  // Substituting a long path for many placeholders could exhaust memory.
  let room = gatewayLimits.headerBytesMax
  const filled = target.replace(/:([a-z]\w*)/gi, (placeholder, name: string) => {
    const value = values.get(name) ?? placeholder
    room -= value.length
    if (room < 0) throw badRedirects('the target of a rule is too long')
    return value
  })

  // Collapse leading slashes, or a crafted path could turn the target into `//other.host`.
  return target.startsWith('/') ? filled.replace(/^[/\\]+/, '/') : filled
}

function namesOf(path: string): string[] {
  return path.split('/').slice(1)
}

/** The values of the pattern's placeholders, by name. Undefined if the path does not match. */
function match(from: string[], names: string[]): Map<string, string> | undefined {
  const found = new Map<string, string>()

  for (const [index, expected] of from.entries()) {
    if (expected === '*') return found.set('splat', names.slice(index).join('/'))

    const name = names[index]
    if (name === undefined) return undefined
    if (expected.startsWith(':')) found.set(expected.slice(1), name)
    else if (decodedOnce(expected) !== decodedOnce(name)) return undefined
  }

  return names.length === from.length ? found : undefined
}

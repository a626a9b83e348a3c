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

const moved = [301, 302, 303, 307, 308]
const shown = [200, 404, 410, 451]

/** Throws Refused with the line that is wrong. */
export function rulesIn(text: string): Rule[] {
  return text.split(/\r?\n/).flatMap((line, index) => {
    const words = line.trim().split(/\s+/)
    if (words[0] === '' || words[0]!.startsWith('#')) return []
    const wrong = (why: string) => badRedirects(`line ${index + 1}: ${why}`)
    const [from = '', to, code = '301', ...more] = words
    if (to === undefined || more.length > 0) throw wrong('a rule must have the form /from /to 301')
    if (!from.startsWith('/') || /\*./.test(from)) throw wrong(`'${from}' is not a path, or has a '*' before its end`)
    const status = /^\d{3}$/.test(code) ? Number(code) : 0
    if (!moved.includes(status) && !shown.includes(status)) throw wrong(`'${code}' is not a supported status code`)
    const isPath = /^\/(?!\/)/.test(to)
    const isPlace = isPath || (moved.includes(status) && /^https?:\/\//.test(to))
    if (!isPlace || decodedOnce(to) === undefined) throw wrong(`'${to}' is not a valid target for this rule`)
    return [{ from: namesOf(from), to: to.replace(/[^\x21-\x7e]+/g, encodeURIComponent), status }]
  })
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
    const found = match(from, names)
    if (!found) continue
    // Substituting a long path for many placeholders could exhaust memory.
    let room = gatewayLimits.headerBytesMax
    const filled = to.replace(/:([a-z]\w*)/gi, (whole, name: string) => {
      const part = found.get(name) ?? whole
      room -= part.length
      if (room < 0) throw badRedirects('the target of a rule is too long')
      return part
    })
    // Collapse leading slashes, or a crafted path could turn the target into `//other.host`.
    const place = to.startsWith('/') ? filled.replace(/^[/\\]+/, '/') : filled
    return { status, to: place, isMoved: moved.includes(status) }
  }
  return undefined
}

function namesOf(path: string): string[] {
  return path.split('/').slice(1)
}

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

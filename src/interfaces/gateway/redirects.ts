// The file `_redirects` of a web site: where its author sends readers who ask for what is not there. Pure.
// Format: https://specs.ipfs.tech/http-gateways/web-redirects-file/
import { limits } from '../../core/limits.ts'
import { decodedOnce } from './request.ts'
import { Refused } from './reply.ts'

export interface Rule {
  /** Names as they are in URLs; `:name` stands for any one, and `*` at the end for all that follow. */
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
    if (to === undefined || more.length > 0) throw wrong('it is not like /from /to 301')
    if (!from.startsWith('/') || /\*./.test(from)) throw wrong(`'${from}' is no path, or has a '*' before its end`)
    const status = /^\d{3}$/.test(code) ? Number(code) : 0
    if (!moved.includes(status) && !shown.includes(status)) throw wrong(`'${code}' is no status that it can have`)
    const isPath = /^\/(?!\/)/.test(to)
    const isPlace = isPath || (moved.includes(status) && /^https?:\/\//.test(to))
    if (!isPlace || decodedOnce(to) === undefined) throw wrong(`'${to}' is no place for it`)
    return [{ from: namesOf(from), to: to.replace(/[^\x21-\x7e]+/g, encodeURIComponent), status }]
  })
}

export function badRedirects(why: string): Refused {
  return new Refused(500, `could not parse _redirects: ${why}`)
}

export interface Redirected {
  /** Of the answer: either a place to go to, or a file of the same site to show. */
  status: number
  to: string
  isMoved: boolean
}

/** The first rule counts that fits the path, which comes as it was sent. Throws Refused if it leads to a place longer than any. */
export function redirected(rules: Rule[], path: string): Redirected | undefined {
  const names = namesOf(path)
  for (const { from, to, status } of rules) {
    const found = match(from, names)
    if (!found) continue
    // A long path, put many times into a long rule, would take more memory than there is.
    let room = limits.gatewayHeaderBytesMax
    const filled = to.replace(/:([a-z]\w*)/gi, (whole, name: string) => {
      const part = found.get(name) ?? whole
      room -= part.length
      if (room < 0) throw badRedirects('a rule leads to a place that is too long')
      return part
    })
    // What a reader wrote into the path must not become the name of another host.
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

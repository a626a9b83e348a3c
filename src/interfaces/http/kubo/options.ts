// The options of an RPC call, read as Kubo reads them. Unlike Kubo, an option that a command does not know is refused.
import { bases } from 'multiformats/basics'
import type { CID } from 'multiformats/cid'
import { invalid } from '../foreign-call.ts'

/** Options that every command accepts. `headers` is a client option that kubo-rpc-client also puts in the query. */
const common = `arg encoding|enc stream-channels timeout api api-auth headers offline|local|L repo-dir config-file|c debug|D
  cid-base upgrade-cidv0-in-output`

type Base = (typeof bases)[keyof typeof bases]

export class Options {
  readonly #values = new Map<string, string>()
  readonly #cidBase: Base | undefined

  /** `known` lists a command's options, each as `name` or `name|alias`. */
  constructor(query: URLSearchParams, known: string) {
    const knownOptions = `${common} ${known}`.split(/\s+/).map((option) => option.split('|'))

    for (const [spelling, value] of query) {
      const [name] = knownOptions.find((spellings) => spellings.includes(spelling)) ?? []
      if (!name) throw unsupported(spelling)
      if (name !== 'arg' && this.#values.has(name)) throw invalid(`option "${name}" is given more than once`)
      this.#values.set(name, value)
    }

    this.only('encoding', 'json')
    this.flag('upgrade-cidv0-in-output')

    const baseName = this.text('cid-base')
    this.#cidBase = baseName ? baseNamed(baseName) : undefined
    if (baseName && !this.#cidBase) throw invalid('option "cid-base" must be a multibase, such as base32')
  }

  /** A CID in the base that `cid-base` asks for, or else in that of `example`. A base turns a CIDv0 into a CIDv1. */
  cidText(cid: CID, example = ''): string {
    const base = this.#cidBase ?? baseNamed(example.charAt(0))
    const upgrades = this.flag('upgrade-cidv0-in-output') ?? base !== undefined

    const shown = upgrades ? cid.toV1() : cid
    return shown.version === 0 || !base ? shown.toString() : base.encode(shown.bytes)
  }

  text(name: string): string | undefined {
    return this.#values.get(name)
  }

  flag(name: string): boolean | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined

    if (/^(|1|t|true)$/i.test(text)) return true
    if (/^(0|f|false)$/i.test(text)) return false

    throw invalid(`option "${name}" must be true or false`)
  }

  /** As in Go, a leading zero means octal. */
  integer(name: string, least = 0, most = Number.MAX_SAFE_INTEGER): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined

    const value = parseGoInteger(text)
    if (value === undefined || value < least || value > most)
      throw invalid(`option "${name}" must be an integer from ${least} to ${most}`)
    return value
  }

  /** A duration in Go's form, such as `1h30m`. */
  durationMs(name: string): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined

    const totalMs = parseGoDurationMs(text)
    if (totalMs === undefined) throw invalid(`option "${name}" must be a duration such as 30s or 1h30m`)
    return totalMs
  }

  /** The option's value, which must be one of those that are supported. The first is the default. */
  only(name: string, ...supported: string[]): string {
    const value = this.text(name) ?? supported[0]!
    if (!supported.includes(value)) throw invalid(`option "${name}" supports only ${supported.join(', ')}`)
    return value
  }

  /** Throws if the flag is given with the value that is not supported. `advice` says what to do instead. */
  onlyFlag(name: string, supported: boolean, advice?: string): void {
    const value = this.flag(name)
    if (value === undefined || value === supported) return

    const why = `option "${name}=${value}" is not supported`
    throw invalid(advice ? `${why}; ${advice}` : why)
  }
}

/** By name or prefix. The identity base is left out, because it is not text. */
function baseNamed(text: string): Base | undefined {
  return Object.values(bases).find(({ name, prefix }) => name !== 'identity' && (name === text || prefix === text))
}

/** Parses an optional sign and a hexadecimal (`0x1f`), octal (`0o17` or `017`) or decimal number. */
function parseGoInteger(text: string): number | undefined {
  const [, sign, digits] = /^([+-]?)(0x[\da-f]+|0o?[0-7]*|[1-9]\d*)$/i.exec(text) ?? []
  if (digits === undefined) return undefined

  // JavaScript reads octal only with the prefix `0o`.
  const magnitude = Number(digits.replace(/^0(?=\d)/, '0o'))
  if (Number.isNaN(magnitude)) return undefined

  const isNegative = sign === '-' && magnitude > 0
  return isNegative ? -magnitude : magnitude
}

/** Adds up terms such as `1h` and `30m`. Undefined if the text has anything else. */
function parseGoDurationMs(text: string): number | undefined {
  if (text === '') return undefined
  if (text === '0') return 0

  let totalMs = 0
  let rest = text
  while (rest !== '') {
    const [term, count, unit] = /^(\d{1,15}(?:\.\d{1,15})?)(ns|us|µs|ms|s|m|h)/.exec(rest) ?? []
    if (term === undefined) return undefined

    totalMs += Number(count) * unitsMs[unit!]!
    rest = rest.slice(term.length)
  }
  return totalMs
}

/** Errors never quote a malformed name or any value, because it may be a misplaced secret. */
function unsupported(name: string): Error {
  const isWellFormed = /^[a-z-]{1,30}$/.test(name)
  return invalid(isWellFormed ? `option "${name}" is not supported` : 'an option is not supported')
}

const unitsMs: Record<string, number> = { ns: 1e-6, us: 1e-3, µs: 1e-3, ms: 1, s: 1e3, m: 6e4, h: 36e5 }

// Single-use pairing codes. They exist only in memory, and a code creates no access key until it is used.
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { sha256Text } from '../../core/block.ts'
import type { KeyTerms } from '../access-keys/record.ts'
import { NodeError } from '../home/errors.ts'
import { deviceLimits } from './limits.ts'

interface Code {
  terms: KeyTerms
  /** When the code expires. It uses the wall clock, which also runs while the machine sleeps. */
  expiresMs: number
  state: 'unused' | 'used' | 'replaced' | 'cancelled'
}

const refusals = {
  unknown: 'this pairing code is not valid; it may be incomplete, or from before potluck was restarted',
  used: 'this pairing code was already used; each code works once',
  replaced: 'this pairing code was replaced by a newer one',
  cancelled: 'this pairing code was cancelled on the machine that showed it',
  expired: 'this pairing code has expired',
}

export class PairingCodes {
  readonly #deps: { clock: Clock; random: Random }
  /** The codes, keyed by their hash so that the time of a lookup reveals nothing about a code. */
  readonly #codes = new Map<string, Code>()

  constructor(deps: { clock: Clock; random: Random }) {
    this.#deps = deps
  }

  /** The names that unused, unexpired codes will give their devices. */
  get pendingNames(): string[] {
    const nowMs = this.#deps.clock.nowMs()
    const valid = this.#unused().filter(({ expiresMs }) => nowMs < expiresMs)
    return valid.map(({ terms }) => terms.name)
  }

  /** Whether the listener must stay open because an unused code is still valid or has only recently expired. */
  get needListener(): boolean {
    return this.#unused().some(({ expiresMs }) => this.#deps.clock.nowMs() < expiresMs + deviceLimits.afterExpiryMs)
  }

  /** Creates a code, and invalidates any unused code for the same device name. */
  create(terms: KeyTerms, expiresMs: number): string {
    for (const earlier of this.#unused()) {
      if (earlier.terms.name === terms.name) earlier.state = 'replaced'
    }

    const code = Buffer.from(this.#deps.random.bytes(deviceLimits.codeBytes)).toString('base64url')
    this.#codes.set(sha256Text(code), { terms, expiresMs, state: 'unused' })

    if (this.#codes.size > deviceLimits.codesMax) {
      const [oldest] = this.#codes.keys()
      this.#codes.delete(oldest!)
    }
    return code
  }

  cancel(text: string): void {
    const code = this.#codes.get(sha256Text(text))
    if (code?.state === 'unused') code.state = 'cancelled'
  }

  cancelAll(): void {
    for (const code of this.#unused()) code.state = 'cancelled'
  }

  /** Uses up the code `text` and runs `pair`. If `pair` fails, the code can be used again. Throws PAIRING_REFUSED. */
  async use<T>(text: string, pair: (terms: KeyTerms) => Promise<T>): Promise<T> {
    const code = this.#codes.get(sha256Text(text))
    if (!code) throw refused('unknown')
    if (code.state !== 'unused') throw refused(code.state)
    if (this.#deps.clock.nowMs() >= code.expiresMs) throw refused('expired')

    code.state = 'used'
    try {
      return await pair(code.terms)
    } catch (error) {
      code.state = 'unused'
      throw error
    }
  }

  #unused(): Code[] {
    return [...this.#codes.values()].filter(({ state }) => state === 'unused')
  }
}

const refused = (why: keyof typeof refusals): NodeError => new NodeError('PAIRING_REFUSED', refusals[why])

// How a browser is let in to the page of a running peer: by a link that works once. The key is in the part of the link that browsers
// send to nobody, so that neither a log nor a program that looks at links for others can use it up. Whoever serves page and
// gateway says here where they are.
import { toString as bytesToString } from 'uint8arrays/to-string'
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { limits } from '../../core/limits.ts'
import { times } from '../../core/times.ts'
import { NodeError } from '../home/errors.ts'

export class PageLinks {
  readonly #clock: Clock
  readonly #random: Random
  /** When each key ends. */
  readonly #keys = new Map<string, number>()
  /** `http://127.0.0.1:5101`; undefined while nothing is served. */
  address: string | undefined
  gateway: string | undefined
  protocols: { s3?: string | undefined; webdav?: string | undefined } = {}

  constructor({ clock, random }: { clock: Clock; random: Random }) {
    this.#clock = clock
    this.#random = random
  }

  /** Throws API_FAILED. */
  link(): string {
    if (this.address === undefined)
      throw new NodeError('API_FAILED', "this peer shows no page: one that 'potluck start' runs does")
    const key = bytesToString(this.#random.bytes(24), 'base64url')
    this.#keys.set(key, this.#clock.monotonicMs() + times.pageLinkMs)
    for (const oldest of this.#keys.keys()) {
      if (this.#keys.size <= limits.pageLinksMax) break
      this.#keys.delete(oldest)
    }
    return `${this.address}/#open=${key}`
  }

  /** Whether a key lets somebody in; it never does again. */
  use(key: string): boolean {
    const untilMs = this.#keys.get(key) ?? 0
    this.#keys.delete(key)
    return this.#clock.monotonicMs() < untilMs
  }
}

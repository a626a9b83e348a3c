// Single-use sign-in links to the web page of a running peer. The key is in the URL fragment, which browsers do not
// send, so it appears in no server log and a link preview cannot use it up. The HTTP servers also store their addresses
// in this class, and the gateways their counts.
import { toString as bytesToString } from 'uint8arrays/to-string'
import * as commands from '../../advice/commands.ts'
import type { Status } from '../../api/peer.ts'
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { advise } from '../../base/suggestions.ts'
import { operationLimits, operationTimes } from '../ground/limits.ts'
import { NodeError } from '../home/errors.ts'

type GatewayStatus = NonNullable<Status['gateways']>[number]
export type GatewayTraffic = Omit<GatewayStatus, 'kind'>

export class PageLinks {
  readonly #clock: Clock
  readonly #random: Random
  /** The monotonic time at which each key expires. */
  readonly #expiryByKey = new Map<string, number>()
  readonly #traffic = new Map<GatewayStatus['kind'], () => GatewayTraffic>()
  /** `http://127.0.0.1:5101`; undefined while nothing is served. */
  address: string | undefined
  gateway: string | undefined
  /** Set by the server of the page, which ends its sessions then. */
  onLogout: ((salt: Uint8Array) => void) | undefined
  protocols: {
    s3?: string | undefined
    webdav?: string | undefined
    remoteApi?: string
    kuboApi?: string
    publicGateway?: string
  } = {}

  constructor({ clock, random }: { clock: Clock; random: Random }) {
    this.#clock = clock
    this.#random = random
  }

  /** Includes a gateway in `status`, until the returned function is called. */
  showTraffic(kind: GatewayStatus['kind'], traffic: () => GatewayTraffic): () => void {
    this.#traffic.set(kind, traffic)
    return () => this.#traffic.delete(kind)
  }

  gateways(): GatewayStatus[] {
    return Array.from(this.#traffic, ([kind, traffic]) => ({ kind, ...traffic() }))
  }

  /** Throws API_FAILED. */
  link(): string {
    if (this.address === undefined)
      throw new NodeError('API_FAILED', advise`the web page needs a peer that was started with '${commands.start()}'`)

    const key = bytesToString(this.#random.bytes(24), 'base64url')
    this.#expiryByKey.set(key, this.#clock.monotonicMs() + operationTimes.pageLinkMs)

    // A map iterates in the order of insertion, so this drops the oldest keys.
    for (const oldest of this.#expiryByKey.keys()) {
      if (this.#expiryByKey.size <= operationLimits.pageLinksMax) break
      this.#expiryByKey.delete(oldest)
    }

    return `${this.address}/#open=${key}`
  }

  /** Ends all unused links and all sessions. Later sessions depend on `salt`. */
  logOut(salt: Uint8Array): void {
    this.#expiryByKey.clear()
    this.onLogout?.(salt)
  }

  /** Returns whether a key is valid, and invalidates it. */
  use(key: string): boolean {
    const untilMs = this.#expiryByKey.get(key) ?? 0
    this.#expiryByKey.delete(key)
    return this.#clock.monotonicMs() < untilMs
  }
}

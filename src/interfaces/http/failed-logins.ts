// Limits failed logins with access keys, device credentials and pairing codes. Their secrets are random and too long to
// guess, so credentials are always checked, and only wrong ones are refused. Behind a proxy all clients have one
// address, and a limit that came before the check would let one of them lock out the rest.
//
// Do not use this for passwords that people choose: it would tell a client over its limit which guess is right.
import type { IncomingMessage } from 'node:http'
import type { Clock } from '../../base/clock.ts'
import { Lru } from '../../base/lru.ts'
import { Slots } from '../../base/slots.ts'
import { TokenBucket } from '../../base/token-bucket.ts'
import { clientOf } from '../../core/client-address.ts'
import { NodeError } from '../../peer/home/errors.ts'

const loginLimits = {
  /** The failures after which an address is told to wait, and how fast they are forgiven. */
  failures: { burst: 20, perSecond: 1 / 3 },
  clientsMax: 10_000,
  /** Concurrent lookups of unknown keys for addresses over their limit. Each lookup asks other members. */
  lookupsMax: 4,
} as const

export class FailedLogins {
  readonly #clock: Clock
  readonly #failures = new Lru<string, TokenBucket>(loginLimits.clientsMax)
  /** The IDs of the keys whose last lookup succeeded. */
  readonly #foundIds = new Lru<string, true>(loginLimits.clientsMax)
  readonly #lookups = new Slots(loginLimits.lookupsMax)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Runs `find`, the lookup of the key with this ID. If the client's address is over its limit and the key is not known
   * to exist, the lookup waits for its turn, so that wrong keys cannot overload the cluster. Throws CLIENT_GONE.
   */
  async lookUp<Key>(
    request: IncomingMessage,
    id: string,
    find: () => Promise<Key | undefined>,
  ): Promise<Key | undefined> {
    const isOverLimit = (this.#failures.get(addressOf(request))?.waitMs(1) ?? 0) > 0
    const mustQueue = isOverLimit && !this.#foundIds.get(id)
    const release = mustQueue ? await this.#lookups.take(1) : undefined

    try {
      if (mustQueue && request.socket.destroyed) throw new NodeError('CLIENT_GONE', 'the caller went away')

      const key = await find()
      if (key) this.#foundIds.set(id, true)
      else this.#foundIds.delete(id)
      return key
    } finally {
      release?.()
    }
  }

  /** Counts a failed login. Returns the seconds that its client should be told to wait, or 0 within the limit. */
  fail(request: IncomingMessage): number {
    const address = addressOf(request)
    const failures = this.#failures.get(address) ?? new TokenBucket(this.#clock, loginLimits.failures)
    this.#failures.set(address, failures)

    const waitMs = failures.waitMs(1)
    if (waitMs === 0) failures.take(1)
    return Math.ceil(waitMs / 1_000)
  }
}

function addressOf({ socket }: IncomingMessage): string {
  return clientOf(socket.remoteAddress ?? '')
}

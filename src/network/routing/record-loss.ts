// Detects that the DHT servers of a region have lost this peer's provider records, as they can in a restart. It looks
// up one root that they had accepted. follower.ts then sends them all roots of the region again.
import { withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { Lru } from '../../base/lru.ts'
import { isSha256Key } from '../../core/dht-key.ts'
import type { Dht } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import type { Region } from './explore.ts'
import type { Prefix } from './keyspace.ts'
import { routingLimits } from './limits.ts'
import { lacksHolders, nearest, type Root } from './sweep.ts'

/** Minimum time between full resends, so that servers that drop every record are not sent all of them in each pass. */
const resendMs = 600_000

interface RecordLossDeps {
  /** `listsSelf` says whether a lookup finds this peer as a provider. Without it, no loss is detected. */
  dht: Pick<Dht, 'listsSelf'>
  clock: Clock
}

export class RecordLoss {
  readonly #deps: RecordLossDeps
  readonly #resentAtMs = new Lru<Prefix, number>(routingLimits.serversKnownMax)

  constructor(deps: RecordLossDeps) {
    this.#deps = deps
  }

  /** True if a lookup no longer finds the root. It is true at most once per region within `resendMs`. */
  async detect({ key, position, holders }: Root, { prefix, servers }: Region, signal: AbortSignal): Promise<boolean> {
    const { dht, clock } = this.#deps
    const resentAtMs = this.#resentAtMs.get(prefix) ?? Number.NEGATIVE_INFINITY
    const wasResent = clock.monotonicMs() - resentAtMs < resendMs
    if (!dht.listsSelf || wasResent || !isSha256Key(key)) return false

    // The lookup proves a loss only if the nearest servers had accepted the root.
    const nearestServers = nearest([...servers.values()], position)
    if (lacksHolders(holders, nearestServers)) return false

    const lookUp = (deadline: AbortSignal): Promise<boolean> => dht.listsSelf!(key, { signal: deadline })
    const isListed = await withDeadline(clock, times.lookUpMs, 'checking an announcement in the DHT', lookUp, {
      signal,
    })
    if (isListed) return false

    this.#resentAtMs.set(prefix, clock.monotonicMs())
    return true
  }
}

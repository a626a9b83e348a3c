// Watches an IPNS name. The DHT reports no changes, so the name is looked up as often as its record's TTL suggests. A
// value that is replaced between two lookups is missed.

import { abortable } from '../../base/abort.ts'
import { backOffMs } from '../../base/backoff.ts'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { compareIpnsRecords, type IpnsRecord } from '../../core/ipns-record.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Ipns } from './ipns.ts'

/** The bounds on the time between lookups. The publisher chooses the TTL, and must not be able to overload a reader. */
export const pollBounds = { leastMs: 10_000, mostMs: 60_000 }
/** The pause after a lookup that found no valid record. */
const retry = { firstMs: 1_000, mostMs: pollBounds.mostMs }

type Resolver = Pick<Ipns, 'resolve' | 'published'>

export interface IpnsWatchDeps {
  /** Calls back whenever the peer goes online, and calls the callback's result when it goes offline. */
  follow: (attach: (ipns: Resolver) => () => void) => () => void
  clock: Clock
  log: Log
}

/** Yields the name's record once it is found, and each later publication. It outlasts missing and expired records. */
export async function* watchIpns(deps: IpnsWatchDeps, name: PeerId, signal: AbortSignal): AsyncGenerator<IpnsRecord> {
  const { clock, log } = deps
  let resolver: Resolver | undefined
  let due = Promise.withResolvers<void>()

  const stopFollowing = deps.follow((ipns) => {
    resolver = ipns
    due.resolve()
    const stopListening = ipns.published.add((published) => {
      if (published === name) due.resolve()
    })

    return () => {
      resolver = undefined
      stopListening()
    }
  })

  let last: IpnsRecord | undefined
  let failures = 0
  let cancelTimer = (): void => {}

  try {
    for (;;) {
      await abortable(due.promise, signal)
      cancelTimer()
      due = Promise.withResolvers()

      const record = await resolver?.resolve(name, { signal }).catch((error: unknown) => {
        signal.throwIfAborted()
        log.debug(`still watching an IPNS name: ${sentenceOf(error)}`)
        return undefined
      })

      failures = record ? 0 : failures + 1
      cancelTimer = clock.timer(record ? pollMs(record) : backOffMs(failures, retry), due.resolve)
      if (!record || !supersedes(record, last, clock.nowMs())) continue

      const isRenewal = record.sequence === last?.sequence && record.value === last.value
      last = record
      if (!isRenewal) yield record
    }
  } finally {
    cancelTimer()
    stopFollowing()
  }
}

function pollMs({ ttlMs }: IpnsRecord): number {
  return Math.min(Math.max(ttlMs, pollBounds.leastMs), pollBounds.mostMs)
}

/** A publisher that has lost its state starts again at a low sequence, which counts once the last record has expired. */
function supersedes(record: IpnsRecord, last: IpnsRecord | undefined, nowMs: number): boolean {
  if (!last) return true

  const hasExpired = last.validUntilNs / 1_000_000n <= nowMs
  return hasExpired || compareIpnsRecords(record, last) < 0
}

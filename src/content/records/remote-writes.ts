// Passes the writes that other members announce to this member's replica or watchers. An announcement (`News`) has the
// key and the version, and may include the encoded set of the key's values.
import { sentenceOf } from '../../base/errors.ts'
import { partitionOf } from '../../core/keyspace.ts'
import type { PeerId } from '../../core/peer.ts'
import type { BatchSigner } from './batch-signer.ts'
import type { BatchedPuts } from './batched-puts.ts'
import type { QuorumCoordinator } from './coordinator.ts'
import { decodeSet } from './encoding.ts'
import { Gossip, type News } from './gossip.ts'
import type { RecordsClient } from './peers.ts'
import type { Ticker } from './quorum-call.ts'
import type { Storage } from './storage.ts'
import { WatchReporter } from './watch-reports.ts'

/** The storage of the records, and the parts that talk to other members. */
export type Components = Storage & {
  batchSigner: BatchSigner
  peers: RecordsClient
  batchedPuts: BatchedPuts
  ticker: Ticker
}

export function gossipOf(components: Components, coordinator: QuorumCoordinator): Gossip {
  const { replica, audience, broadcast, membership, peers, clock, log } = components
  // Any small request opens a connection.
  const connect = (peer: PeerId): Promise<unknown> => peers.ask(peer, { type: 'settled' })
  const onNews = (news: News): void => void handleGossip(components, coordinator, news)
  return new Gossip({ replica, audience, connect, broadcast, membership, clock, log }, onNews)
}

export function reporterOf(components: Components, coordinator: QuorumCoordinator): WatchReporter {
  const { membership, audience, watchers, peers, rings, clock, random, log } = components
  const refresh = async (key: string, encodedSet: Uint8Array | null): Promise<void> => {
    // An owner's watchers are notified by its replica.
    if (rings.isOwner(partitionOf(key))) return

    // No version is given, so the watchers are not assumed to know this write.
    const version = ''
    await handleGossip(components, coordinator, [key, encodedSet, version])
  }

  const reporter = new WatchReporter({ membership, audience, watchers, peers, refresh, clock, random, log })
  watchers.onPrefixes = (prefixes) => reporter.update(prefixes)
  return reporter
}

/** Handles a gossiped write: an owner merges it if the record is included; otherwise it only goes to the watchers. */
async function handleGossip(
  components: Components,
  coordinator: QuorumCoordinator,
  [key, encodedSet, version]: News,
): Promise<void> {
  const { rings, replica, watchers, verifier, log } = components
  try {
    if (encodedSet && rings.isOwner(partitionOf(key))) {
      await replica.merge(key, encodedSet)
      return
    }
    if (!watchers.wants(key) || watchers.knows(key, version)) return

    if (encodedSet) {
      const received = decodeSet(key, encodedSet)
      for (const { write } of received.siblings) verifier.check(write)
      watchers.notify(key, received)
    } else {
      const outcome = await coordinator.read(key, { level: undefined, isStrict: false })
      watchers.notify(key, outcome.set)
    }
  } catch (error) {
    log.debug(`could not apply the announced change of '${key}': ${sentenceOf(error)}`)
  }
}

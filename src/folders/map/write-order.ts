// Finds a file's latest versions without using their times, since a clock that was set back makes new versions look
// old. Pure.
//
// A *change* is a write or a deletion, and a dot identifies it by its writer and that writer's count. Each version has
// the `dot` of the change that wrote it, and in `by` the dot of the change that ended it. Following these links
// backwards from a change gives its *chain* of earlier versions.

import { mapLimits } from './limits.ts'
import type { Dot, Entry, Version } from './types.ts'

const latestCount = mapLimits.versionsLast

/** The versions that led to the `live` entries, and then those that led to the file's last deletion. */
export function lastWritten(past: readonly Version[], live: readonly Entry[]): Version[] {
  const order = new WriteOrder(past, live)
  const beforeLive = order.chainTo(live.map(({ dot }) => dot))

  // If several writers have deleted the file, their dots do not say who was last. The longest chain is taken as the
  // latest, because thinning has had more time to shorten the others.
  let beforeDeletion: Version[] = []
  for (const deletion of order.lastDeletions()) {
    const chain = order.chainTo([deletion])
    if (chain.length > beforeDeletion.length) beforeDeletion = chain
  }

  const versions = new Set([...beforeLive, ...beforeDeletion])
  return [...versions].slice(0, latestCount)
}

const keyOf = ({ writer, count }: Dot): string => `${writer}.${count}`

/** Which change of a file followed which of its versions. A change is a write or a deletion. */
class WriteOrder {
  /** The versions that each change ended, by the key of its dot. */
  readonly #versionsByEnd: Map<string, Version[]>
  /** The changes that ended a version without writing one. */
  readonly #deletions: Dot[] = []

  constructor(past: readonly Version[], live: readonly Entry[]) {
    const unknownChange = ''
    this.#versionsByEnd = Map.groupBy(past, ({ by }) => (by ? keyOf(by) : unknownChange))

    const writes = new Set([...live, ...past].map(({ dot }) => keyOf(dot)))
    for (const { by } of past) {
      if (by && !writes.has(keyOf(by))) this.#deletions.push(by)
    }
  }

  /** The last deletion of each writer that has made one. */
  lastDeletions(): Dot[] {
    const lastByWriter = new Map<string, Dot>()
    for (const deletion of this.#deletions) {
      const last = lastByWriter.get(deletion.writer)
      if (!last || deletion.count > last.count) lastByWriter.set(deletion.writer, deletion)
    }
    return [...lastByWriter.values()]
  }

  /** The last versions that led to these changes, the latest first. */
  chainTo(changes: readonly Dot[]): Version[] {
    const chain = new Set(changes.flatMap((change) => this.#versionsBefore(change)))
    // The loop also visits the versions that it adds.
    for (const { dot } of chain) {
      if (chain.size >= latestCount) break
      for (const earlier of this.#versionsBefore(dot)) chain.add(earlier)
    }
    return [...chain].slice(0, latestCount)
  }

  #versionsBefore(change: Dot): Version[] {
    const ended = this.#versionsByEnd.get(keyOf(change))
    if (ended) return ended

    // If a write replaced nothing, treat its writer's last deletion before it as its predecessor.
    const deletion = this.#deletionBefore(change)
    return deletion ? this.#versionsByEnd.get(keyOf(deletion))! : []
  }

  #deletionBefore({ writer, count }: Dot): Dot | undefined {
    let last: Dot | undefined
    for (const deletion of this.#deletions) {
      const isEarlier = deletion.writer === writer && deletion.count < count
      if (isEarlier && deletion.count > (last?.count ?? 0)) last = deletion
    }
    return last
  }
}

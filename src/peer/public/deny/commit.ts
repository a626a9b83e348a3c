// Changes the entries of the cluster and of this machine, and waits until the change is in force.
import type { DenyChange } from '../../../api/deny.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { chunksOf, eachOf } from '../../../base/parallel.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import type { PeerId } from '../../../core/peer.ts'
import { confirmTakedowns } from '../../node/deny/confirming.ts'
import { denyLimits } from '../../node/deny/limits.ts'
import { groupOf } from '../../node/deny/own-rules.ts'
import { denyPrefix, type Entry, entryValues } from '../../node/deny/record.ts'
import type { Online } from '../../node/online.ts'

export interface CommitDeps {
  needOnline: () => Online
  clock: Clock
  log: Log
}

/** Concurrent writes of one call. They share commits. */
const writesAtATime = 16

/** `changes` are by ID, and undefined removes an entry. The cluster's are records, which every member confirms. */
export async function commit(
  { needOnline, clock, log }: CommitDeps,
  changes: ReadonlyMap<string, Entry | undefined>,
  signal: AbortSignal,
): Promise<Pick<DenyChange, 'unconfirmed' | 'notes'>> {
  const { components, takedownCalls: calls } = needOnline()
  const { records, takedowns, circles, isAlone } = components
  const unconfirmed = new Set<PeerId>()
  const notes: string[] = []

  const clusterIds: string[] = []
  for (const [id, entry] of changes) {
    if (groupOf(id) === '') clusterIds.push(id)
    else takedowns.rules.set(id, entry && { entry, sinceMs: Math.floor(clock.nowMs()) })
  }

  await eachOf(clusterIds, writesAtATime, async (id) => {
    const key = denyPrefix + id
    const entry = changes.get(id)
    const value = entry && entryValues.encode(entry)
    const { context } = acceptPartial(await records.get(key, { signal }))
    for (const peer of await records.writeEverywhere(key, value, { context, signal })) unconfirmed.add(peer)
  })

  const keys = clusterIds.map((id) => denyPrefix + id)
  const applying = takedowns.apply(keys, { signal }).catch((error: unknown) => {
    signal.throwIfAborted()
    notes.push(`this machine could not apply all rules, and keeps trying: ${sentenceOf(error)}`)
  })
  const confirming = async (): Promise<void> => {
    const { membership } = circles.readable
    for (const ids of isAlone ? [] : chunksOf(clusterIds, denyLimits.refsMax))
      for (const peer of await confirmTakedowns({ calls, membership, clock, log }, ids, { signal }))
        unconfirmed.add(peer)
  }

  await Promise.all([applying, confirming()])
  return { unconfirmed: [...unconfirmed], notes }
}

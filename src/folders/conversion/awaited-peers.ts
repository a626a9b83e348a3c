// Gathers the facts from which awaited.ts decides which machines must finish making a folder private.
// A *head* is the record in which a machine publishes its state of a folder.

import { Inconclusive, joinReads } from '../../core/inconclusive.ts'
import type { PeerId } from '../../core/peer.ts'
import { awaitedMachines } from './awaited.ts'
import type { ConversionDeps, Job } from './jobs.ts'

/** The machines that must finish before the plain groups may be released. */
export async function awaitedPeers(
  deps: ConversionDeps,
  job: Pick<Job, 'ids' | 'to'>,
  signal: AbortSignal,
): Promise<PeerId[]> {
  const { records, membership, pins } = deps
  const { ledger } = deps.private.deps
  const readers = ledger.state.folders.get(job.to)?.readers

  // Each read adds the members that did not answer to `unreached`.
  const unreached = new Set<PeerId>()
  const reads = await Promise.all(job.ids.map((id) => records.heads(id, { signal, unreached })))
  const heads = joinReads(reads)
  if (heads instanceof Inconclusive) return [...unreached].sort()

  const members = membership
    .members()
    .filter(({ state }) => state !== 'left')
    .map(({ peer }) => peer)
  const isAway = (peer: PeerId): boolean => pins.pool.groups.isAway(peer)
  const isExcluded = (peer: PeerId): boolean => {
    // A member that the private folder does not list is assumed to have write access.
    const level = readers?.get(peer)?.level ?? 'write'
    const mayWrite = members.includes(peer) && level === 'write'
    return !mayWrite
  }

  const otherHeads = heads.filter(({ peer }) => peer !== membership.self)
  const others = otherHeads.map(({ peer, keeps }) => ({
    peer,
    keeps,
    isAway: isAway(peer),
    isExcluded: isExcluded(peer),
  }))

  const isOtherAndAway = (peer: PeerId): boolean => peer !== membership.self && isAway(peer)
  const silent = members.filter((peer) => unreached.has(peer) || isOtherAndAway(peer))
  return awaitedMachines(others, silent, members.length)
}

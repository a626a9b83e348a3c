// Reads the published states of a folder that is not open on this machine, without fetching their file lists.
// A folder that has no state yet is shown as an empty directory.

import type { CID } from 'multiformats/cid'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { directoryBlocks } from '../../content/files/unixfs/directory.ts'
import { defaultProfile } from '../../content/files/unixfs/profiles.ts'
import { requireConclusive } from '../../core/inconclusive.ts'
import type { BlockStore, Fetcher, FetchOptions, Membership } from '../../core/ports.ts'
import { mergeable } from '../heads/head-status.ts'
import { folderLimits } from '../limits.ts'
import type { State } from '../map/types.ts'
import { peersOf } from '../open/open-folder.ts'
import { readState } from '../state/state.ts'
import type { FolderRecords } from './records.ts'

interface Deps {
  log: Log
  records: FolderRecords
  membership: Membership
  fetcher: Fetcher
  clock: Clock
}

export async function storeEmptyDirectory(store: BlockStore, options: Abortable): Promise<CID> {
  const [block] = directoryBlocks(defaultProfile, [])
  using lease = store.lease('an empty folder')
  await using writer = store.writer(lease)
  await writer.put(block!)
  await writer.flush(options)
  return block!.cid
}

/**
 * Fetches the states that the heads name, or else the states that members keep. Unreachable states are left out. The
 * state with the most writes comes first. Throws QUORUM_UNAVAILABLE.
 */
export async function publishedStates(
  deps: Deps,
  ids: readonly string[],
  options: Abortable,
): Promise<{ states: State[]; isFirstScan: boolean }> {
  const { records, membership } = deps
  const reads = await Promise.all(ids.map((id) => records.heads(id, options)))
  const heads = reads.flatMap(requireConclusive)

  const roots = mergeable(heads).map(({ root }) => root)
  const states = await readStates(deps, roots, { ...options, hints: peersOf(membership, heads) })
  const isFirstScan = heads.some((head) => head.isFirstScan)
  if (states[0]?.top) return { states, isFirstScan }

  const kept = requireConclusive(await records.replicatedStates(ids, options))
  return { states: await readStates(deps, kept, options), isFirstScan }
}

async function readStates(
  { fetcher, clock, log }: Deps,
  roots: readonly CID[],
  options: FetchOptions,
): Promise<State[]> {
  if (roots.length === 0) return []

  await using session = fetcher.session(roots[0]!, undefined, options)
  const found: State[] = []
  const reads = roots.map(async (root) => found.push(await readState(session, root, options)))
  await Promise.any(reads).catch(logged(log, 'fetch the state of a folder', options.signal))

  // Wait only briefly for the other states: the search for an offline machine's state is slow.
  const rest = (): Promise<unknown> => Promise.allSettled(reads)
  await withDeadline(clock, folderLimits.absentHeadMs, 'fetching states', rest, options).catch(
    logged(log, 'fetch the state of a folder', options.signal),
  )

  options.signal?.throwIfAborted()
  return found.toSorted((a, b) => writesIn(b) - writesIn(a))
}

function writesIn({ vector }: State): number {
  return [...vector.values()].reduce((sum, count) => sum + count, 0)
}

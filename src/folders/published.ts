// Finds the current top directory of a folder. If it is not open on this machine, the published states are read without
// fetching their file lists.
import type { CID } from 'multiformats/cid'
import { type Abortable, withDeadline } from '../base/abort.ts'
import type { Clock } from '../base/clock.ts'
import type { BlockStore, Fetcher, FetchOptions, Membership } from '../core/ports.ts'
import { directoryBlocks } from '../files/unixfs/directory.ts'
import { defaultProfile } from '../files/unixfs/profiles.ts'
import { FoldersError } from './errors.ts'
import { mergeable } from './head-subscriber.ts'
import { folderLimits } from './limits.ts'
import { includes } from './map/join.ts'
import type { State } from './map/types.ts'
import { type OpenFolder, peersOf } from './open-folder.ts'
import type { FolderRecords } from './records.ts'
import { readState } from './state.ts'
import type { FolderHandle } from './views.ts'

interface Deps {
  records: FolderRecords
  membership: Membership
  fetcher: Fetcher
  clock: Clock
}

interface Folders {
  get(name: string): OpenFolder | undefined
  read(name: string, signal: AbortSignal): Promise<FolderHandle>
}

/** See `Folders.picture`. */
export async function currentRoot(
  deps: Deps & { store: BlockStore },
  folders: Folders,
  name: string,
  options: Abortable,
): Promise<CID | undefined> {
  const open = folders.get(name)
  if (open && open.options.path === undefined && !open.state.cid) {
    await open.catchUp(options.signal ?? new AbortController().signal)
    // It was created, and nothing has been written yet.
    if (!open.state.cid) return await storeEmptyDirectory(deps.store, options)
  }
  return (await currentTop(deps, folders, name, options))?.picture
}

/** See `Folders.top`. */
export async function currentTop(
  deps: Deps,
  folders: Folders,
  name: string,
  { signal = new AbortController().signal }: Abortable,
): Promise<State['top']> {
  const open = folders.get(name)
  // Right after `folder share`, a small folder is read within moments.
  if (open?.arrival.isComplete && !open.state.state.top && open.disk.status().state === 'scanning') {
    const scan = (signal: AbortSignal): Promise<void> => open.disk.scan({ signal })
    await withDeadline(deps.clock, folderLimits.firstScanMs, 'reading the folder', scan, { signal }).catch(() => {})
  }
  const known = open ? undefined : await deps.records.get(name, { signal })
  if (!open && (!known || known.isEnded)) return undefined
  const [first, ...others] = known ? await publishedStates(deps, known.ids, { signal }) : []
  let top = first?.top
  // Concurrent states that no machine has merged yet are merged here.
  if (open || (first && !others.every((other) => includes(first, other)))) {
    using handle = await folders.read(name, signal).catch(() => void signal.throwIfAborted())
    top = handle?.folder.state.state.top ?? top
  }
  if (top) return top
  const why = `nothing of the folder '${name}' is known yet: it is empty, is being read for the first time, or its machines are away`
  throw new FoldersError('FOLDER_PAUSED', why, { retryable: true })
}

async function storeEmptyDirectory(store: BlockStore, options: Abortable): Promise<CID> {
  const [block] = directoryBlocks(defaultProfile, [])
  using lease = store.lease('an empty folder')
  await using writer = store.writer(lease)
  await writer.put(block!)
  await writer.flush(options)
  return block!.cid
}

/** The states of the heads that can be fetched, or else those that members keep; the one with the most writes first. */
async function publishedStates(deps: Deps, ids: readonly string[], options: Abortable): Promise<State[]> {
  const { records, membership } = deps
  const heads = (await Promise.all(ids.map((id) => records.heads(id, options)))).flat()
  const roots = mergeable(heads).map(({ root }) => root)
  const states = await readStates(deps, roots, { ...options, hints: peersOf(membership, heads) })
  return states[0]?.top ? states : await readStates(deps, await records.kept(ids, options), options)
}

async function readStates({ fetcher, clock }: Deps, roots: readonly CID[], options: FetchOptions): Promise<State[]> {
  if (roots.length === 0) return []
  await using session = fetcher.session(roots[0]!, undefined, options)
  const found: State[] = []
  const reads = roots.map(async (root) => found.push(await readState(session, root, options)))
  await Promise.any(reads).catch(() => {})
  // The search for an absent machine's state is slow.
  const rest = (): Promise<unknown> => Promise.allSettled(reads)
  await withDeadline(clock, folderLimits.absentHeadMs, 'fetching states', rest, options).catch(() => {})
  options.signal?.throwIfAborted()
  return found.toSorted((a, b) => writesIn(b) - writesIn(a))
}

function writesIn({ vector }: State): number {
  return [...vector.values()].reduce((sum, count) => sum + count, 0)
}

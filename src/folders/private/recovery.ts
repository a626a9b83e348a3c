// Recovers a private folder from the streams of holders. Its blocks are decrypted into a private folder of this
// machine's own cluster, with new keys, and the newest states that arrived completely are merged. Holders are not
// trusted: the recovery key or kit identifies the folder, and the folder's keys authenticate everything else.
//
// - A *state* is one version of the whole folder. Its *map* is the tree of names, and its `vector` counts the writes
//   of each writer that it includes.
// - A *head* is a record in which a machine announces its latest state.
// - Holders store blocks in *groups*. An *ungrouped* state is one that a holder has but that no head names.
// - A *locked state* is protected from deletion, and can be recovered by its time (`atMs`). In contrast, `isLocked`,
//   `lockedText` and the `hasLocked…` flags of the records mean that this recovery lacks the key to some data.
import type { CID } from 'multiformats/cid'
import * as recoveryAdvice from '../../advice/recovery.ts'
import type { Abortable } from '../../base/abort.ts'
import { sameBytes } from '../../base/bytes.ts'
import { StoreError } from '../../content/store/errors.ts'
import { Block, codecs } from '../../core/block.ts'
import type { Reporting } from '../../core/progress.ts'
import { keyIdIn, plainCid } from '../../core/sealed.ts'
import { lastDateMs } from '../../core/units.ts'
import { walkBlocks } from '../../core/walk.ts'
import type { KeyRing } from '../../network/rights/keys.ts'
import { decodeStatement, folderIdOf } from '../../network/rights/statement.ts'
import { FoldersError, invalid } from '../errors.ts'
import { emptyState, includes, joinStates } from '../map/join.ts'
import { Nodes } from '../map/nodes.ts'
import { currentLinksOf } from '../map/snapshots.ts'
import type { State } from '../map/types.ts'
import { setReadPolicy } from '../objects/read-policy.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { AllFolders } from '../registry/all-folders.ts'
import { StateRoots } from '../state/roots.ts'
import { readState } from '../state/state.ts'
import type { PrivateFolder } from './private-folder.ts'
import { folderHashOf, type RecoveryKey } from './recovery-key.ts'
import { RecoveredRecords } from './recovery-records.ts'
import type { NextFrame, RecoveryFrame } from './recovery-stream.ts'
import { substituteEarlier } from './substitutes.ts'
import { privateTable } from './tables.ts'

/** A folder of another cluster, and the ways to get it. */
export interface Source extends Abortable, Reporting {
  id: string
  name: string
  ring: KeyRing
  records: RecoveredRecords
  /** The IDs of keys whose blocks are not part of the folder. Known only if the recovery has the ledger. */
  rejected?: ReadonlySet<string>
  /** If set, the recovery takes the locked state that a holder had at this time, instead of the newest state. */
  atMs?: number | undefined
  /** One function for each holder, the best holder first. Each passes that holder's stream to `receive`. */
  holders: ((receive: (next: NextFrame) => Promise<void>) => Promise<void>)[]
}

export interface Recovered {
  folder: OpenFolder
  /** The number of blocks from holders that failed authentication. */
  altered: number
  /** The holders have blocks or settings that were encrypted with a key that this recovery lacks. */
  isLocked: boolean
  /** The machines whose last published state no holder could give. */
  behind: string[]
  /** The files whose current content is missing, and that were recovered in an earlier version. */
  substituted: string[]
}

export const lockedText = 'the machines that store the folder have newer changes that this key does not open'

/** The table row in which a recovered folder stores the ID that it had in its former cluster. */
const sourceRow = 'recovered-from'

/** Reads a stream up to its keys. Throws RECOVERY_REFUSED, FOLDER_INVALID, and what the channel throws. */
export async function sourceOf(next: NextFrame, key: RecoveryKey, ring: KeyRing): Promise<Source> {
  const first = await next()
  if (first.kind === 'refused') {
    const why = first.isRevoked
      ? `the machine that printed this recovery key was revoked, so the key is revoked too. ${recoveryAdvice.rescueLocked}`
      : 'that machine holds no folder for this recovery key; try the address of another machine that stores the folder'
    throw new FoldersError('RECOVERY_REFUSED', why)
  }

  const statement = first.kind === 'folder' ? decodeStatement(first.statement) : undefined
  const id = statement ? folderIdOf(statement) : ''
  if (!statement || !sameBytes(folderHashOf(id), key.folder))
    throw invalid('a folder that does not belong to this recovery key')
  ring.read([statement])

  let frame = await next()
  while (frame.kind === 'envelope') {
    ring.take(id, frame.sealed)
    frame = await next()
  }

  const name = ring.nameOf(id)
  if (name === undefined) throw invalid('missing or altered keys')

  const records = new RecoveredRecords(ring, id)
  records.take(frame)
  return { id, name, ring, records, holders: [(receive) => receive(next)] }
}

/** The private folder at `path` that an earlier recovery of the folder `id` has created, if any. */
export function recoveredAt(folders: AllFolders, id: string, path: string): PrivateFolder | undefined {
  return folders.private.all().find((folder) => {
    const source = privateTable(folders.private.deps.table, folder.id).get(sourceRow)
    const isOpenThere = folder.access === 'write' && folder.folders.get(folder.name)?.options.path === path
    return isOpenThere && source !== undefined && Buffer.from(source).toString() === id
  })
}

/**
 * A second recovery into the same directory adds to the first. Throws FOLDER_EXISTS, FOLDER_INVALID,
 * RECOVERY_INCOMPLETE if nothing could be recovered, and what the channels and the store throw.
 */
export async function recoverFolder(
  folders: AllFolders,
  source: Source,
  request: { name: string; path: string },
): Promise<Recovered> {
  const chosen = { ...request, mode: 'both', signal: source.signal } as const
  const fill = (target: PrivateFolder): Promise<Recovered> => fillFolder(folders, source, target, chosen)

  const earlier = recoveredAt(folders, source.id, request.path)
  return await (earlier ? fill(earlier) : folders.createPrivate(chosen, fill))
}

/** Downloads the source into the private folder `target`, opens that if necessary, and merges what has arrived. */
async function fillFolder(
  folders: AllFolders,
  source: Source,
  target: PrivateFolder,
  request: Parameters<AllFolders['join']>[0],
): Promise<Recovered> {
  const { signal } = source
  using lease = target.store.lease('recover a folder')
  const { roots, ungrouped, ...outcome } = await new Download(folders, source, target).run(lease)

  const open = target.folders.get(target.name)
  const folder = open ?? (await createFolder(folders, source, target, roots[0], request))
  // A new folder begins with the first root. The others are merged into it.
  const unmerged = open ? roots : roots.slice(1)
  for (const root of [...unmerged, ...ungrouped]) await folder.state.join(root, { signal })

  const { table, clock } = folders.private.deps
  const deliveredState = await joinOf(target.store, lease, [...roots, ...ungrouped], { signal })
  const substituting = { folder, table: privateTable(table, target.id), clock, signal }
  const substituted = await substituteEarlier(substituting, deliveredState)
  return { folder, substituted, ...outcome }
}

/** Merges the states at `roots` into one, without changing any folder. */
async function joinOf(
  store: PrivateFolder['store'],
  lease: Lease,
  roots: readonly CID[],
  options: Abortable,
): Promise<State> {
  await using writer = store.writer(lease)
  const nodes = new Nodes({ reader: store, writer }, options)

  const states = await Promise.all(roots.map((root) => readState(store, root)))
  const [first = emptyState, ...others] = states
  let joined = first
  for (const other of others) joined = await joinStates({ nodes }, joined, other)
  await writer.flush(options)
  return joined
}

async function createFolder(
  folders: AllFolders,
  { id: sourceId, records }: Source,
  target: PrivateFolder,
  root: CID | undefined,
  request: Parameters<AllFolders['join']>[0],
): Promise<OpenFolder> {
  const { id, name } = target
  const { table, clock } = folders.private.deps
  const options = { signal: request.signal }
  const { keepMs, historyMaxBytes, readsAvailable } = records.settings

  // Store `root` as the folder's state before the folder is opened. It has no writer yet, and nothing is on its disk.
  if (root) {
    const stateRoots = new StateRoots(target.store.pins, { id, writer: '' })
    await stateRoots.keepState(root, { next: undefined, written: undefined, isOwn: false })
  }
  await privateTable(table, id).write([{ put: sourceRow, value: Buffer.from(sourceId) }])

  const atMs = Math.max(0, Math.round(clock.nowMs()))
  if (historyMaxBytes) await target.records.setRetention([id], { keepMs, historyMaxBytes, atMs }, options)
  if (readsAvailable) await setReadPolicy({ ids: [id], records: target.records.access }, 'available', options)

  await target.records.set(name, { id, keepMs }, undefined, options)
  const folder = await target.folders.join({ ...request, name })
  await folder.retention.refresh([id], options)
  return folder
}

type Lease = Parameters<PrivateFolder['store']['writer']>[0]
type Found = { root: CID; state: State }
type Opened = { digest: Uint8Array; plain: Uint8Array }
type BlockFrame = Extract<RecoveryFrame, { kind: 'block' }>

/** What the holders have delivered so far. `found` includes `ungrouped`, the states that no head names. */
interface Delivered {
  found: Found[]
  ungrouped: Found[]
  behind: string[]
}

type Downloaded = Omit<Recovered, 'folder' | 'substituted'> & { roots: CID[]; ungrouped: CID[] }

class Download {
  readonly #deps: AllFolders['private']['deps']
  readonly #source: Source
  readonly #store: PrivateFolder['store']
  /** The last block of each group. Each may be a state, since a group that has a state lists it last. */
  readonly #lastBlocks = new Map<string, CID>()
  readonly #lockedStates: { root: CID; seenMs: number }[] = []
  #doneBytes = 0
  /** Blocks that failed authentication. */
  #alteredCount = 0
  /** Blocks that were encrypted with a key that this recovery lacks. */
  #undecryptableCount = 0
  /** The number of blocks that the last holder could not send. */
  #absentCount = 0

  constructor(folders: AllFolders, source: Source, { store }: PrivateFolder) {
    this.#deps = folders.private.deps
    this.#source = source
    this.#store = store
  }

  /**
   * Downloads from one holder after another until nothing is missing. `roots` lists the state with the most writes
   * first. The `ungrouped` states can only be merged into the folder, not be its first state, since the state of a
   * commit lacks its UnixFS directories.
   */
  async run(lease: Lease): Promise<Downloaded> {
    const { holders, signal } = this.#source
    let delivered: Delivered | undefined
    let failure: unknown

    for (const holder of holders) {
      const alteredBefore = this.#alteredCount
      try {
        await holder((next) => this.#receive(next, lease))
      } catch (error) {
        if (signal?.aborted || error instanceof StoreError) throw error
        failure ??= error
        continue
      }

      // A recovery by time ends with the first holder that has a locked state of that time.
      if (this.#source.atMs !== undefined) {
        const locked = await this.#statesAt(this.#source.atMs)
        const roots = locked.map(({ root }) => root)
        if (roots.length > 0) return { roots, ungrouped: [], behind: [], altered: this.#alteredCount, isLocked: false }
        failure = this.#noLockedStateError()
        continue
      }

      // Otherwise the blocks of all holders add up, until nothing is missing.
      delivered = await this.#delivered()
      const wasHolderIntact = this.#absentCount === 0 && this.#alteredCount === alteredBefore
      if (delivered.found.length > 0 && delivered.behind.length === 0 && wasHolderIntact) break
    }

    if (!delivered) throw failure
    return this.#conclude(delivered)
  }

  async #delivered(): Promise<Delivered> {
    const ungroupedRoots = this.#source.records.ungrouped.map(({ root }) => root).filter((root) => root !== undefined)
    const ungrouped = await this.#withCompleteMaps(ungroupedRoots)
    const grouped = await this.#states()

    const found = [...grouped, ...ungrouped]
    return { found, ungrouped, behind: await this.#machinesBehind(found) }
  }

  /** Throws if no state has arrived, unless the folder is known to be empty. */
  #conclude(result: Delivered): Downloaded {
    const { records } = this.#source
    const hasNoState = result.found.length === 0
    if (hasNoState && this.#lockedStates.length > 0) throw this.#noLockedStateError()

    // Heads are republished even without changes, so an undecryptable head alone does not prove that data is missing.
    const lacksKey =
      this.#undecryptableCount > 0 ||
      records.ungrouped.some(({ root }) => !root) ||
      records.hasLockedSettings ||
      (records.hasLockedHead && this.#absentCount > 0)
    const hasNoBlocks = this.#doneBytes === 0 && this.#absentCount === 0 && this.#alteredCount === 0
    const isEmpty = records.isDefined && !records.hasFiles && hasNoBlocks

    if (hasNoState && lacksKey) throw new FoldersError('RECOVERY_INCOMPLETE', `nothing was recovered: ${lockedText}`)
    if (hasNoState && !isEmpty)
      throw invalid('no complete list of files; try the address of another machine that stores the folder')

    const ungrouped = result.ungrouped.map(({ root }) => root)
    const roots = result.found.map(({ root }) => root).filter((root) => !ungrouped.includes(root))
    return { roots, ungrouped, behind: result.behind, altered: this.#alteredCount, isLocked: lacksKey }
  }

  /** Stores the blocks of one holder's stream, and notes its keys and records. */
  async #receive(next: NextFrame, lease: Lease): Promise<void> {
    const { id, ring, records, signal } = this.#source
    await using writer = this.#store.writer(lease)
    for (;;) {
      const frame = await next()
      if (frame.kind === 'refused')
        throw new FoldersError('RECOVERY_REFUSED', 'the machine that stores the folder no longer accepts this key')
      if (frame.kind === 'end') {
        this.#absentCount = frame.absent
        return await writer.flush({ signal })
      }

      if (frame.kind === 'envelope') ring.take(id, frame.sealed)
      records.take(frame)
      if (frame.kind !== 'block') continue

      const opened = this.#decrypt(frame.sealed)
      if (!opened) continue
      await writer.put(Block.known(plainCid(opened.digest), opened.plain), { signal })
      this.#noteStored(frame, opened)
    }
  }

  /** Undefined if the block cannot be decrypted, which is then counted. */
  #decrypt(sealed: Uint8Array): Opened | undefined {
    const { id, ring, rejected } = this.#source
    const key = ring.keyFor(id, sealed)
    const opened = key?.open(sealed)
    if (opened) return opened

    const keyId = keyIdIn(sealed)
    if (key) this.#alteredCount++
    else if (keyId && !rejected?.has(keyId)) this.#undecryptableCount++
    return undefined
  }

  /** Remembers a block if it may be a state, and reports the progress. */
  #noteStored({ isLast, lockedMs }: BlockFrame, { digest, plain }: Opened): void {
    if (isLast) {
      const last = plainCid(digest, codecs.dagCbor)
      this.#lastBlocks.set(`${last}`, last)
    }
    if (lockedMs !== undefined) this.#lockedStates.push({ root: plainCid(digest, codecs.dagCbor), seenMs: lockedMs })

    const { name, onProgress } = this.#source
    this.#doneBytes += plain.byteLength
    onProgress?.({ phase: 'fetching', done: this.#doneBytes, unit: 'bytes', note: name })
  }

  /**
   * The states whose maps arrived completely, except those that a later one includes. The state with the most writes
   * comes first.
   */
  async #states(): Promise<Found[]> {
    const { states, hasLockedHead } = this.#source.records
    const published = await this.#withCompleteMaps(states)
    // A writer's last published state may not have reached this holder. In that case, also look for earlier states
    // among the last blocks of the groups.
    const isWhole = published.length > 0 && published.length === states.length && !hasLockedHead
    if (isWhole) return withoutSuperseded(published)

    const earlier = await this.#withCompleteMaps(this.#lastBlocks.values())
    return withoutSuperseded([...published, ...earlier])
  }

  /** Like `#states`, for the locked states that the holder had received by `atMs`. */
  async #statesAt(atMs: number): Promise<Found[]> {
    const earlier = this.#lockedStates.filter(({ seenMs }) => seenMs <= atMs).sort((a, b) => b.seenMs - a.seenMs)
    const found: Found[] = []
    for (const { root } of earlier) {
      const state = await this.#stateAt(root)
      if (!state || found.some((later) => includes(later.state, state))) continue
      found.push(...(await this.#withCompleteMaps([root])))
    }
    return withoutSuperseded(found)
  }

  #noLockedStateError(): FoldersError {
    const all = this.#lockedStates.map(({ seenMs }) => Math.min(seenMs, lastDateMs)).sort((a, b) => a - b)
    const [first, last] = [all[0], all.at(-1)].map((ms) => new Date(ms ?? 0).toISOString())
    const why =
      all.length > 0
        ? `choose one of that machine's locked states with --at, from ${first} to ${last}`
        : 'that machine has no locked state of the folder'
    return new FoldersError('RECOVERY_INCOMPLETE', `nothing was recovered: ${why}`)
  }

  /** The states at those `roots` whose whole map is in the store. File contents and snapshots are not checked. */
  async #withCompleteMaps(roots: Iterable<CID>): Promise<Found[]> {
    const { signal } = this.#source
    const { linksOf, ...deps } = this.#deps
    const mapLinksOf = (block: Block): CID[] => linksOf(block).filter(({ code }) => code === codecs.dagCbor)
    const found: Found[] = []

    for (const root of roots) {
      const state = await this.#stateAt(root)
      if (!state) continue

      let isComplete = true
      const visit = (_cid: CID, kind: string): undefined => {
        isComplete &&= kind !== 'unreadable'
      }
      const linksWithoutSnapshots = currentLinksOf(root, mapLinksOf)
      await walkBlocks({ ...deps, readable: this.#store, linksOf: linksWithoutSnapshots }, root, visit, { signal })
      if (isComplete) found.push({ root, state })
    }
    return found
  }

  /** The machines that have writes which none of the `found` states includes. */
  async #machinesBehind(found: readonly Found[]): Promise<string[]> {
    const { heads, hasLockedHead, ungrouped } = this.#source.records
    const latestMs = Math.max(...heads.map(({ atMs }) => atMs))

    const hasWrites = ([writer, count]: [string, number]): boolean =>
      found.some(({ state }) => (state.vector.get(writer) ?? 0) >= count)

    const machines = new Set<string>()
    for (const { grouped, machine, atMs } of heads) {
      if (!grouped) continue
      const state = await this.#stateAt(grouped)
      // A missing state need not mean lost changes: the state of a machine that has long been offline is dropped from
      // the groups once the others have merged it. Assume so if the holder lacked no block, and another head is newer
      // or cannot be decrypted.
      const isReplaced = this.#absentCount === 0 && (atMs < latestMs || hasLockedHead)
      const isRecovered = state ? [...state.vector].every(hasWrites) : isReplaced
      if (!isRecovered) machines.add(machine)
    }

    for (const { root, machine } of ungrouped) {
      if (!root) continue
      const state = await this.#stateAt(root)
      if (!state?.vector.entries().every(hasWrites)) machines.add(machine)
    }
    return [...machines]
  }

  async #stateAt(root: CID): Promise<State | undefined> {
    const { signal } = this.#source
    return await readState(this.#store, root, { signal }).catch(() => {
      signal?.throwIfAborted()
      return undefined
    })
  }
}

/** Sorts `all` so that the state with the most writes is first, and omits each state that another one supersedes. */
function withoutSuperseded(all: Found[]): Found[] {
  all.sort((a, b) => writeCountOf(b.state) - writeCountOf(a.state))

  return all.filter(({ state }, index) => {
    const candidates = all.slice(0, index)
    return !candidates.some((candidate) => supersedes(candidate.state, state))
  })
}

function writeCountOf({ vector }: State): number {
  return vector.values().reduce((sum, count) => sum + count, 0)
}

/** True if `newer` has all writes of `older`, and more. */
function supersedes(newer: State, older: State): boolean {
  return includes(newer, older) && !includes(older, newer)
}

// Purges a folder's versions, checks its locks, and collects the evidence against which an admin's restore verifies the
// history (map/tampering.ts).
//
// A folder is replicated in parts called groups, and a holder is a machine that stores one. A snapshot here is not a
// user's, but a holder's note that from `sinceMs` until at least `knownMs`, the group `key` belonged to the folder
// state with the CID `subject`. Its source says who reported that state. `sources` lists them, the most trusted first:
// an admin, a storage machine, a member that another machine confirmed (`members`), and a single `member`.

import type { CID } from 'multiformats/cid'
import * as historyAdvice from '../../advice/history.ts'
import type { Abortable } from '../../base/abort.ts'
import { sentenceOf } from '../../base/errors.ts'
import { isReleasableMode, type Snapshot, type Source, sources } from '../../content/pins/retention.ts'
import { parseCid } from '../../core/cid.ts'
import { historyWithBucket } from '../bucket/past.ts'
import { FoldersError } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import { isInForce, mayHaveLocks, stateLocksSince, untilText } from '../locks/state-locks.ts'
import { fetchMap } from '../map/fetch.ts'
import { includes } from '../map/join.ts'
import type { Evidence } from '../map/tampering.ts'
import type { State } from '../map/types.ts'
import type { OpenFolder, OpenFolderDeps } from '../open/open-folder.ts'
import type { FolderGuard } from '../registry/guard.ts'
import type { FolderHandle, ViewOptions } from '../registry/views.ts'
import { readState } from '../state/state.ts'
import { ReleaseIntent } from './release-intent.ts'

interface Folders {
  readonly guard: FolderGuard
  get(name: string): OpenFolder | undefined
  read(name: string, signal: AbortSignal, options: ViewOptions): Promise<FolderHandle>
  write<T>(name: string, signal: AbortSignal, change: (folder: OpenFolder) => Promise<T>): Promise<T>
}

/** A holder's snapshot, with the folder ID under which it was found. */
type Found = Snapshot & { id: string; source: Source; manifests: readonly CID[] }

export class FolderHistory {
  readonly #deps: OpenFolderDeps
  readonly #folders: Folders

  constructor(deps: OpenFolderDeps, folders: Folders) {
    this.#deps = deps
    this.#folders = folders
  }

  /** Removes all versions at and below a path; returns how many. Throws ROLE_REFUSED and FOLDER_PATH_UNKNOWN. */
  async purge(name: string, names: readonly string[], signal: AbortSignal): Promise<number> {
    const { guard } = this.#folders
    guard.requireRight('purgeVersions')
    return await this.#folders.write(name, signal, async ({ state, options }) => {
      // Called only to throw FOLDER_PATH_UNKNOWN if the path has no history.
      await historyWithBucket(state.nodes, state.state, { most: 1, names })
      const purged = await state.purge(names, { signal })
      if (guard.hasRoles) await new ReleaseIntent(this.#deps, options.id).setDue()
      return purged
    })
  }

  /** Checks that no lock forbids removing a folder, and releases lifted locks. Throws ROLE_REFUSED and LOCKED. */
  async requireUnlocked(name: string, { signal = new AbortController().signal }: Abortable): Promise<void> {
    const { pins, records } = this.#deps
    this.#folders.guard.requireRight('removeFolder')
    if (pins.pool.locks.maxMs === 0) return

    const open = this.#folders.get(name)
    const definition = open ?? (await records.get(name, { signal }))
    const ids = definition?.ids ?? []
    const announced = await Promise.all(ids.map((id) => pins.pool.hasNotices(id, { signal })))
    const mayBeLocked = announced.includes(true) || (open !== undefined && mayHaveLocks(open.state.state))
    if (!mayBeLocked) return

    // A paused folder is judged by its state on this machine, without asking the others.
    const isPaused: ViewOptions['isKnown'] = async ({ options }) => options.isPaused === true
    using handle = await this.#folders.read(name, signal, { isKnown: isPaused })
    const { nodes, state } = handle.folder.state
    const { now } = pins.pool.locks

    let hasGovernanceLockOrHold = false
    for await (const lock of stateLocksSince(nodes, undefined, state)) {
      if (isReleasableMode(lock)) hasGovernanceLockOrHold = true
      if (isInForce(lock, now))
        throw new FoldersError(
          'LOCKED',
          `the folder '${name}' has data that is locked ${untilText(lock)}; ${historyAdvice.seeLocks}`,
        )
    }

    // `releaseAllLocks` makes the holders end all governance locks and legal holds. That is right only if every one of
    // them has been lifted, so that the state lists none.
    if (hasGovernanceLockOrHold) return
    for (const id of ids) await pins.history.releaseAllLocks(id, { signal })
  }

  /** What the holders saw of a folder at a time. Undefined unless this is an admin, and some holder has a snapshot. */
  async evidence(folder: OpenFolder, atMs: number, options: Abortable = {}): Promise<Evidence | undefined> {
    const { guard } = this.#folders
    if (!guard.hasRoles || !guard.may('readCustody')) return undefined

    const found: Found[] = []
    for (const id of folder.ids) {
      const { bySource, manifests } = await this.#deps.pins.history.snapshots(id, atMs, options)
      for (const source of sources) {
        for (const snapshot of bySource[source]) found.push({ ...snapshot, id, source, manifests })
      }
    }

    const { before = [], after = [] } = Object.groupBy(found, ({ sinceMs }) => (sinceMs <= atMs ? 'before' : 'after'))
    return (
      (await this.#evidenceUpTo(folder, before, atMs, options)) ??
      (await this.#evidenceAfter(folder, after, atMs, options))
    )
  }

  /**
   * Collects evidence from snapshots up to `atMs`, starting with the most trusted source. A less trusted one is used
   * only if the more trusted ones were offline at that time or lack a group.
   */
  async #evidenceUpTo(
    folder: OpenFolder,
    found: readonly Found[],
    atMs: number,
    { signal }: Abortable,
  ): Promise<Evidence | undefined> {
    const keepsWholeFolder = folder.state.roots.keeps === 'all' && !folder.options.isPaused
    const states: State[] = []
    const seenGroups = new Set<string>()
    const isReadableBySubject = new Map<string, boolean>()
    // The latest time up to which the sources read so far are known to have had the current state.
    let knownMs = Number.NEGATIVE_INFINITY

    for (const source of sources) {
      let snapshots = found.filter((snapshot) => snapshot.source === source)

      // Once the more trusted sources reach `atMs`, this one only supplies the groups that they lack. Even that is
      // skipped if this machine keeps the whole folder, or if the source is a single member.
      const hasReachedTime = knownMs >= atMs - folderLimits.snapshotLagMs
      if (hasReachedTime) {
        if (keepsWholeFolder || source === 'member') break
        snapshots = snapshots.filter(({ key }) => !seenGroups.has(key))
      }

      const readable: Found[] = []
      for (const snapshot of newestOf(snapshots)) {
        seenGroups.add(snapshot.key)

        // Several groups may name the same state, which is read only once.
        const isReadable =
          isReadableBySubject.get(snapshot.subject) ?? (await this.#readStateInto(states, folder, snapshot, signal))
        isReadableBySubject.set(snapshot.subject, isReadable)
        if (isReadable) readable.push(snapshot)
      }

      knownMs = Math.max(knownMs, newestStateKnownMs(readable))
    }

    return states.length > 0 ? { states, completeMs: knownMs - folderLimits.snapshotLagMs } : undefined
  }

  /**
   * Collects evidence from the first readable snapshot after `atMs`. Its state has the earlier versions too, whereas
   * the states of later snapshots may be damaged already.
   */
  async #evidenceAfter(
    folder: OpenFolder,
    found: readonly Found[],
    atMs: number,
    { signal }: Abortable,
  ): Promise<Evidence | undefined> {
    const states: State[] = []
    const inOrder = found.toSorted(
      (a, b) => sources.indexOf(a.source) - sources.indexOf(b.source) || a.sinceMs - b.sinceMs,
    )

    for (const snapshot of inOrder.slice(0, folderLimits.snapshotsRead)) {
      const isReadable = await this.#readStateInto(states, folder, snapshot, signal)
      if (isReadable) return { states, completeMs: atMs - folderLimits.snapshotLagMs }
    }
    return undefined
  }

  /** Appends a snapshot's state to `states`, unless one of them includes it. False if it cannot be read. */
  async #readStateInto(
    states: State[],
    folder: OpenFolder,
    { id, subject, manifests }: Found,
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    const { pins, store, log } = this.#deps
    const { state: liveState, options } = folder
    const cid = parseCid(subject)

    try {
      if (!cid) return false

      // Probe first, because fetching an absent block would search for half a minute.
      const { absent } = await pins.pool.groups.probe([cid], { signal })
      if (absent.length > 0) return false

      using set = pins.pool.open(id)
      const root = await set.stateOf(cid, manifests, { signal })
      const state = await readState(liveState.reader, root, { signal })
      if (states.some((other) => includes(other, state))) return true

      await fetchMap({ reader: liveState, store, nodes: liveState.nodes }, state.top, { signal })
      states.push(state)
      return true
    } catch (error) {
      signal?.throwIfAborted()
      log.debug(
        `an earlier state of the folder '${options.name}' that a holder has noted cannot be read: ${sentenceOf(error)}`,
      )
      return false
    }
  }
}

/** Until when the state of the newest snapshot is known to have been current. -Infinity without snapshots. */
function newestStateKnownMs(newestFirst: readonly Found[]): number {
  const ofNewestState = newestFirst.filter(({ subject }) => subject === newestFirst[0]!.subject)
  return Math.max(...ofNewestState.map(({ knownMs }) => knownMs))
}

/** The snapshots that are worth reading, newest first. */
function newestOf(snapshots: readonly Found[]): Found[] {
  return snapshots.toSorted((a, b) => b.sinceMs - a.sinceMs).slice(0, folderLimits.snapshotsRead)
}

// Purges a folder's versions, checks its locks, and collects the evidence against which an admin's restore verifies the
// history (map/tampering.ts). A snapshot here is not a user's, but a holder's note of which state it had at a time.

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

    using handle = await this.#folders.read(name, signal, { isKnown: async ({ options }) => options.isPaused === true })
    const { nodes, state } = handle.folder.state
    const { now } = pins.pool.locks
    // `releaseAllLocks` ends every lock except compliance locks, so call it only if the state has no other kind.
    let mayRelease = true
    for await (const lock of stateLocksSince(nodes, undefined, state)) {
      if (isReleasableMode(lock)) mayRelease = false
      if (isInForce(lock, now))
        throw new FoldersError(
          'LOCKED',
          `the folder '${name}' has data that is locked ${untilText(lock)}; ${historyAdvice.seeLocks}`,
        )
    }

    if (!mayRelease) return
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
    const holdsAll = folder.state.roots.keeps === 'all' && !folder.options.isPaused
    const states: State[] = []
    const coveredKeys = new Set<string>()
    const isReadableBySubject = new Map<string, boolean>()
    // The latest time up to which the sources read so far are known to have had the current state.
    let knownMs = Number.NEGATIVE_INFINITY

    for (const source of sources) {
      // Once the time up to `atMs` is accounted for, a further source only supplies the missing groups.
      const isCurrent = knownMs >= atMs - folderLimits.snapshotLagMs
      if (isCurrent && (holdsAll || source === 'member')) break

      let usable = found.filter((snapshot) => snapshot.source === source)
      if (isCurrent) usable = usable.filter(({ key }) => !coveredKeys.has(key))

      // A snapshot's `subject` is the CID of its state. Only the source's newest readable state advances `knownMs`.
      let newestSubject: string | undefined
      for (const snapshot of newestOf(usable)) {
        const { key, subject } = snapshot
        coveredKeys.add(key)

        const isReadable =
          isReadableBySubject.get(subject) ?? (await this.#addStateOf(folder, snapshot, states, signal))
        isReadableBySubject.set(subject, isReadable)
        if (!isReadable) continue

        newestSubject ??= subject
        if (subject === newestSubject) knownMs = Math.max(knownMs, snapshot.knownMs)
      }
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
      const isReadable = await this.#addStateOf(folder, snapshot, states, signal)
      if (isReadable) return { states, completeMs: atMs - folderLimits.snapshotLagMs }
    }
    return undefined
  }

  /** Adds the state of a snapshot to the others, unless one of them includes it. False if it cannot be read. */
  async #addStateOf(
    folder: OpenFolder,
    { id, subject, manifests }: Found,
    states: State[],
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    const { pins, store, log } = this.#deps
    const { state: shared, options } = folder
    const cid = parseCid(subject)

    try {
      if (!cid) return false

      // Probe first, because fetching an absent block would search for half a minute.
      const { absent } = await pins.pool.groups.probe([cid], { signal })
      if (absent.length > 0) return false

      using set = pins.pool.open(id)
      const root = await set.stateOf(cid, manifests, { signal })
      const state = await readState(shared.reader, root, { signal })
      if (states.some((other) => includes(other, state))) return true

      await fetchMap({ reader: shared, store, nodes: shared.nodes }, state.top, { signal })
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

/** The snapshots that are worth reading, newest first. */
function newestOf(snapshots: readonly Found[]): Found[] {
  return snapshots.toSorted((a, b) => b.sinceMs - a.sinceMs).slice(0, folderLimits.snapshotsRead)
}

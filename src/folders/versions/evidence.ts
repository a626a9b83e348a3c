// Finds out which states a folder had at a given time, according to the machines that store it (its holders). An
// admin's restore verifies the folder's history against this evidence (map/tampering.ts).
//
// A folder is replicated in parts called groups, and each holder takes snapshots of its groups. A snapshot says: "from
// `sinceMs` until at least `knownMs`, the group `key` belonged to the folder state with the CID `subject`."
//
// A snapshot's source is who reported that state. `sources` lists them, the most trusted first: an admin, a storage
// machine, a member that another machine confirmed (`members`), and a single `member`.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { sentenceOf } from '../../base/errors.ts'
import { type Snapshot, type Source, sources } from '../../content/pins/retention.ts'
import { parseCid } from '../../core/cid.ts'
import { folderLimits } from '../limits.ts'
import { fetchMap } from '../map/fetch.ts'
import { includes } from '../map/join.ts'
import type { Evidence } from '../map/tampering.ts'
import type { State } from '../map/types.ts'
import type { OpenFolder, OpenFolderDeps } from '../open/open-folder.ts'
import { readState } from '../state/state.ts'

/** A holder's snapshot, with the folder ID under which it was found. */
export type FoundSnapshot = Snapshot & { id: string; source: Source; manifests: readonly CID[] }

/** One search for the states that a folder had at the time `atMs`. */
export class EvidenceSearch {
  readonly #deps: OpenFolderDeps
  readonly #folder: OpenFolder
  readonly #atMs: number
  /** The states that have been read so far. */
  readonly #states: State[] = []

  constructor(deps: OpenFolderDeps, folder: OpenFolder, atMs: number) {
    this.#deps = deps
    this.#folder = folder
    this.#atMs = atMs
  }

  /**
   * Reads the snapshots from before the time, starting with the most trusted source. A less trusted one is used only if
   * the more trusted ones were offline at that time or lack a group. Undefined if no snapshot is readable.
   */
  async inEarlier(found: readonly FoundSnapshot[], { signal }: Abortable): Promise<Evidence | undefined> {
    const keepsWholeFolder = this.#folder.state.roots.keeps === 'all' && !this.#folder.options.isPaused
    const seenGroups = new Set<string>()
    const isReadableBySubject = new Map<string, boolean>()
    // The latest time up to which the sources read so far are known to have had the current state.
    let knownMs = Number.NEGATIVE_INFINITY

    for (const source of sources) {
      // Once a more trusted source was up to date at the time, the others only supply the groups that it lacks.
      const isTimeCovered = knownMs >= this.#atMs - folderLimits.snapshotLagMs
      const maySupplyGroups = !keepsWholeFolder && source !== 'member'
      if (isTimeCovered && !maySupplyGroups) break

      const ofSource = found.filter((snapshot) => snapshot.source === source)
      const wanted = isTimeCovered ? ofSource.filter(({ key }) => !seenGroups.has(key)) : ofSource

      const readable: FoundSnapshot[] = []
      for (const snapshot of newestOf(wanted)) {
        seenGroups.add(snapshot.key)

        // Several groups may name the same state, which is read only once.
        const isReadable = isReadableBySubject.get(snapshot.subject) ?? (await this.#addStateOf(snapshot, signal))
        isReadableBySubject.set(snapshot.subject, isReadable)
        if (isReadable) readable.push(snapshot)
      }

      knownMs = Math.max(knownMs, newestStateKnownMs(readable))
    }

    return this.#states.length > 0 ? this.#evidenceAt(knownMs) : undefined
  }

  /**
   * The fallback if `inEarlier` finds nothing: reads the first readable snapshot after the time. Its state has the
   * earlier versions too, whereas the states of later snapshots may be damaged already.
   */
  async inLater(found: readonly FoundSnapshot[], { signal }: Abortable): Promise<Evidence | undefined> {
    const inOrder = found.toSorted(
      (a, b) => sources.indexOf(a.source) - sources.indexOf(b.source) || a.sinceMs - b.sinceMs,
    )

    for (const snapshot of inOrder.slice(0, folderLimits.snapshotsRead)) {
      const isReadable = await this.#addStateOf(snapshot, signal)
      if (isReadable) return this.#evidenceAt(this.#atMs)
    }
    return undefined
  }

  /**
   * A change takes up to `snapshotLagMs` to reach the holders, so the states may lack the last ones before `timeMs`.
   */
  #evidenceAt(timeMs: number): Evidence {
    return { states: this.#states, completeMs: timeMs - folderLimits.snapshotLagMs }
  }

  /** Adds a snapshot's state, unless a state that was read before includes it. False if it cannot be read. */
  async #addStateOf({ id, subject, manifests }: FoundSnapshot, signal: AbortSignal | undefined): Promise<boolean> {
    const { pins, store, log } = this.#deps
    const { state: liveState, options } = this.#folder
    const cid = parseCid(subject)

    try {
      if (!cid) return false

      // Probe first, because fetching an absent block would search for half a minute.
      const { absent } = await pins.pool.groups.probe([cid], { signal })
      if (absent.length > 0) return false

      using set = pins.pool.open(id)
      const root = await set.stateOf(cid, manifests, { signal })
      const state = await readState(liveState.reader, root, { signal })
      if (this.#states.some((other) => includes(other, state))) return true

      await fetchMap({ reader: liveState, store, nodes: liveState.nodes }, state.top, { signal })
      this.#states.push(state)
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
function newestStateKnownMs(newestFirst: readonly FoundSnapshot[]): number {
  const ofNewestState = newestFirst.filter(({ subject }) => subject === newestFirst[0]!.subject)
  return Math.max(...ofNewestState.map(({ knownMs }) => knownMs))
}

/** The snapshots that are worth reading, newest first. */
function newestOf(snapshots: readonly FoundSnapshot[]): FoundSnapshot[] {
  return snapshots.toSorted((a, b) => b.sinceMs - a.sinceMs).slice(0, folderLimits.snapshotsRead)
}

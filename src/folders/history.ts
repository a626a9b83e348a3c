// Purging a folder's versions, and finding the holders' snapshots against which an admin's restore checks them.
// map/tampering.ts decides which rows were tampered with.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../base/abort.ts'
import { sentenceOf } from '../base/errors.ts'
import type { Snapshot } from '../pins/custody/formats.ts'
import { parseCid } from '../pins/custody/rules.ts'
import type { FolderGuard } from './guard.ts'
import { folderLimits } from './limits.ts'
import { fetchMap } from './map/fetch.ts'
import { changesIn } from './map/history.ts'
import { includes } from './map/join.ts'
import type { Evidence } from './map/tampering.ts'
import type { State } from './map/types.ts'
import type { OpenFolder, OpenFolderDeps } from './open-folder.ts'
import { ReleaseIntent } from './release-intent.ts'
import { readState } from './state.ts'

interface Folders {
  readonly guard: FolderGuard
  write<T>(name: string, signal: AbortSignal, change: (folder: OpenFolder) => Promise<T>): Promise<T>
}

/** With the ID of the folder under which it was found. */
type Found = Snapshot & { id: string; manifests: readonly CID[] }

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
    guard.requireAdmin('purge versions')
    return await this.#folders.write(name, signal, async ({ state, options }) => {
      await changesIn(state.nodes, state.state.top, { most: 1, names })
      const purged = await state.purge(names, { signal })
      if (guard.hasRoles) await new ReleaseIntent(this.#deps, options.id).setDue()
      return purged
    })
  }

  /** What the holders saw of a folder at a time. Undefined unless this is an admin, and some holder has a snapshot. */
  async evidence(folder: OpenFolder, atMs: number, options: Abortable = {}): Promise<Evidence | undefined> {
    const { guard } = this.#folders
    if (!guard.hasRoles || !guard.isAdmin) return undefined
    const byTrust: Found[][] = []
    for (const id of folder.ids) {
      const { byTrust: lists, manifests } = await this.#deps.pins.history.snapshots(id, atMs, options)
      for (const [at, list] of lists.entries())
        byTrust[at] = [...(byTrust[at] ?? []), ...list.map((snapshot) => ({ ...snapshot, id, manifests }))]
    }
    const before = byTrust.map((list) => list.filter(({ sinceMs }) => sinceMs <= atMs).sort(newestFirst))
    // A later state has the versions of that time too, but may be the damaged one. So only the first is used.
    const after = byTrust.map((list) =>
      list
        .filter(({ sinceMs }) => sinceMs > atMs)
        .sort(newestFirst)
        .reverse(),
    )
    for (const list of [...before, ...after]) {
      const evidence = await this.#read(folder, list, { ...options, isSingle: after.includes(list) })
      if (evidence) return evidence
    }
    return undefined
  }

  async #read(
    folder: OpenFolder,
    snapshots: readonly Found[],
    { isSingle, signal }: Abortable & { isSingle: boolean },
  ): Promise<Evidence | undefined> {
    const states: State[] = []
    let knownMs: number | undefined
    for (const same of [...Map.groupBy(snapshots, ({ subject }) => subject).values()].slice(
      0,
      folderLimits.snapshotsRead,
    )) {
      const state = await this.#fetch(folder, same[0]!, states, signal).catch((error: unknown) => {
        signal?.throwIfAborted()
        this.#deps.log.debug(`a snapshot of ${folder.options.name} cannot be read: ${sentenceOf(error)}`)
      })
      if (!state) continue
      states.push(state)
      knownMs ??= Math.max(...same.map((one) => one.knownMs))
      if (isSingle) break
    }
    return knownMs === undefined ? undefined : { states, completeMs: knownMs - folderLimits.snapshotLagMs }
  }

  /** Undefined if no machine has the state, or one of the others includes it. */
  async #fetch(
    { state: shared }: OpenFolder,
    { id, subject, manifests }: Found,
    others: readonly State[],
    signal: AbortSignal | undefined,
  ): Promise<State | undefined> {
    const { pins, store } = this.#deps
    const cid = parseCid(subject)
    // A fetch would search for half a minute.
    if (!cid || (await pins.pool.groups.probe([cid], { signal })).absent.length > 0) return undefined
    using set = pins.pool.open(id)
    const state = await readState(shared.reader, await set.stateOf(cid, manifests, { signal }), { signal })
    if (others.some((other) => includes(other, state))) return undefined
    await fetchMap({ reader: shared, store, nodes: shared.nodes }, state.top, { signal })
    return state
  }
}

function newestFirst(a: Snapshot, b: Snapshot): number {
  return b.sinceMs - a.sinceMs
}

// Local garbage collection roots that let this machine undo a mass deletion or rewrite. They keep the checkpoints
// (recent states that may precede one), and the snapshots that cannot be shared, as when a member is outdated or the
// folder has too many.

import type { CID } from 'multiformats/cid'
import { isUnreadable } from '../../content/store/errors.ts'
import { Block, codecs } from '../../core/block.ts'
import type { BlockWriter } from '../../core/ports.ts'
import { type Reason, releasesOf, superseded } from '../../core/roots.ts'
import { encodeState } from '../map/encoding.ts'
import { emptyState } from '../map/join.ts'
import { snapshotsOf, withEntries } from '../map/snapshots.ts'
import type { Snapshot } from '../map/types.ts'
import { readState, type StateDeps } from '../state/state.ts'
import type { Stored } from './loss-window.ts'

type Store = StateDeps['store']

/** Only a lost block counts as absent. Callers write back what they have read, which releases everything else. */
function ifLost(error: unknown): undefined {
  if (!isUnreadable(error)) throw error
}

export class LocalRoots {
  readonly #store: Store
  readonly #snapshotsName: string
  readonly #checkpointsPrefix: string

  constructor(store: Store, folderId: string) {
    this.#store = store
    this.#snapshotsName = `folder-snapshots/${folderId}`
    this.#checkpointsPrefix = `folder-recent/${folderId}/`
  }

  /** The CID of the block that lists the local snapshots. */
  get root(): CID | undefined {
    return this.#store.pins.kept(this.#snapshotsName)
  }

  get hasSnapshots(): boolean {
    return this.root !== undefined
  }

  async snapshots(): Promise<Snapshot[]> {
    const cid = this.root
    if (!cid) return []
    return await readState(this.#store, cid).then(snapshotsOf, (error: unknown) => ifLost(error) ?? [])
  }

  /** Replaces the local snapshots. Their blocks must be written with `writer`, or be kept already. */
  async keepSnapshots(
    snapshots: readonly Snapshot[],
    writer: BlockWriter,
    scope: { metadataOnly: boolean },
  ): Promise<void> {
    if (snapshots.length === 0) return await this.#store.pins.release([this.#snapshotsName], superseded)

    const block = Block.of(codecs.dagCbor, encodeState(withEntries({ ...emptyState, form: 3 }, snapshots)))
    await writer.put(block)
    await writer.flush()
    await this.#store.pins.keep(this.#snapshotsName, block.cid, scope)
  }

  /** The stored checkpoints, oldest first. */
  async checkpoints(): Promise<Stored[]> {
    const found: Stored[] = []
    for (const name of this.#store.pins.names(this.#checkpointsPrefix)) {
      const cid = this.#store.pins.kept(name)!
      const state = await readState(this.#store, cid).catch(ifLost)
      if (state) found.push({ cid, state })
    }

    const writesIn = ({ state }: Stored): number => state.vector.values().reduce((sum, count) => sum + count, 0)
    return found.sort((a, b) => writesIn(a) - writesIn(b))
  }

  /** Keeps only the maps of these states. The folder's versions keep the content. */
  async keepCheckpoints(cids: readonly CID[], { isDeferred = false } = {}): Promise<void> {
    const { pins } = this.#store
    const wanted = new Map(cids.map((cid) => [this.#checkpointsPrefix + cid, cid]))
    const present = new Set(pins.names(this.#checkpointsPrefix))

    const missing = [...wanted].filter(([name]) => !present.has(name))
    const additions = missing.map(([name, root]) => ({ name, root, metadataOnly: true }))
    const edits = [...additions, ...releasesOf([...present.difference(wanted)])]
    if (edits.length > 0) await pins.change({ edits, reason: superseded, isDeferred })
  }

  async drop(reason: Reason): Promise<void> {
    await this.keepCheckpoints([])
    if (this.hasSnapshots) await this.#store.pins.release([this.#snapshotsName], reason)
  }
}

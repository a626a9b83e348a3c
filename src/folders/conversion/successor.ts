// The private folder that replaces a plain one. It merges plain states as it would another machine's states, and
// reports whether its encrypted copies are proven.
import type { CID } from 'multiformats/cid'
import { idOf } from '../map/snapshots.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { PrivateFolder } from '../private/private-folder.ts'
import { LocalRoots } from '../snapshots/local.ts'
import { copyNeeded, copyStored } from './copy-blocks.ts'
import type { ConversionDeps, Obstacle } from './jobs.ts'

export class Successor {
  readonly target: PrivateFolder
  readonly #deps: ConversionDeps
  readonly #signal: AbortSignal
  /** The name prefix of the roots that keep copied blocks until they are proven. */
  readonly #prefix: string

  constructor(deps: ConversionDeps, target: PrivateFolder, signal: AbortSignal) {
    this.target = target
    this.#deps = deps
    this.#signal = signal
    this.#prefix = `folder-converted/${target.id}/`
  }

  /** Returns the private folder, opening it without a directory if it is not open. Throws FOLDER_UNKNOWN. */
  open(): Promise<OpenFolder> {
    return this.target.folders.attach(this.target.name, this.#signal)
  }

  /** Copies the blocks of a plain state. `isWhole`: this machine keeps all of the folder. Throws DISK_FULL. */
  async copy(root: CID, { isWhole = false } = {}): Promise<void> {
    const { store } = this.target
    using lease = store.lease('making a folder private')
    const options = { lease, signal: this.#signal }
    await copyNeeded(this.#deps, this.target, root, options)
    if (isWhole) await copyStored(this.#deps, this.target, root, options)
    await store.pins.keep(this.#prefix + root, root)
  }

  /** Copies a plain state and merges it into the private folder. Throws DISK_FULL, and the errors of merging. */
  async mergePlain(root: CID, options?: { isWhole: boolean }): Promise<void> {
    if (!this.target.store.pins.kept(this.#prefix + root)) await this.copy(root, options)

    const folder = await this.open()
    await folder.state.join(root, { signal: this.#signal }).catch(async (error: unknown) => {
      // The first copy may have missed map nodes on an offline machine. Copy again for the next attempt.
      await this.copy(root)
      throw error
    })
  }

  /** Carries over the snapshots that only this machine keeps. */
  async takeLocalSnapshots(plainId: string): Promise<void> {
    const plain = new LocalRoots(this.#deps.store, plainId)
    if (!plain.root) return

    await this.copy(plain.root)
    const { state, kept } = await this.open()
    const { local } = kept.snapshots
    await state.update(async ({ writer }, unchanged) => {
      const snapshots = [...(await plain.snapshots()), ...(await local.snapshots())]
      const all = new Map(snapshots.map((snapshot) => [idOf(snapshot), snapshot]))
      await local.keepSnapshots([...all.values()], writer, { metadataOnly: false })
      return unchanged
    })
  }

  /**
   * What the encrypted copies still wait for. Undefined if groups list every block of the state, and machines that
   * answer now have proven all their copies.
   */
  async unproven(): Promise<Obstacle | undefined> {
    const { state, replication } = await this.open()
    if (!state.cid) return undefined

    const options = { signal: this.#signal }
    const { states, isComplete } = await replication.set.survey(options)
    if (states.some(({ pin }) => pin?.group.missing)) return { waitingFor: 'lost' }

    const isProven = isComplete && (await replication.set.makesRedundant(options))
    return isProven ? undefined : { waitingFor: 'copies' }
  }

  async dropRoots(): Promise<void> {
    const { pins } = this.target.store
    await pins.release(pins.names(this.#prefix), { kind: 'superseded' })
  }
}

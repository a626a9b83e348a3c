// The roots with which a folder's state is protected from garbage collection. A machine with the whole folder keeps
// everything below them. If the folder is lean (kept only as files), has only selected paths or has no directory, the
// machine keeps only metadata. It then also keeps its own writes until they are in groups, the lists of blocks that the
// cluster replicates.

import type { CID } from 'multiformats/cid'
import type { Keeps } from '../../content/pins/folder-set.ts'
import { Block, codecs } from '../../core/block.ts'
import { encodeCbor } from '../../core/cbor.ts'
import {
  type NamedRoots,
  type Reason,
  type RootEdit,
  type RootsChange,
  releasesOf,
  superseded,
} from '../../core/roots.ts'
import { dropOfflineRoots } from '../offline/roots.ts'

export interface RootsOptions {
  /** The folder's ID. */
  id: string
  /** This machine's writer ID, which also identifies the file index of its directory. */
  writer: string
  /** How much of the folder this machine stores. Default: `all`. */
  keeps?: Keeps
}

interface StateChange extends Pick<RootsChange, 'writer' | 'isDeferred' | 'rows'> {
  /** If set, the state that is being applied to the disk, which gets a root of its own in the same change. */
  stillApplying: CID | undefined
  /** The block from `listOf` with the change's new content. */
  written: CID | undefined
  /** True if this machine made the change, so that the change's new content is stored here. */
  isOwn: boolean
}

/** The names of a folder's roots, and what each of them keeps. */
interface RootNames {
  /** The current state. */
  state: string
  /** The last state whose content was all here. Only earlier releases created this root. */
  whole: string
  /** Followed by a CID: content that this machine has written, until it is in groups. */
  writtenPrefix: string
  /** A state that was replaced by a newer one while it was being applied to the disk. */
  stillApplying: string
  /** The last state that was fully applied to the disk. */
  lastApplied: string
}

export class StateRoots {
  readonly keeps: Keeps
  readonly #pins: NamedRoots
  readonly #names: RootNames
  /** True if the root of a state protects only its metadata, and not the content of its files. */
  readonly #metadataOnly: boolean
  #isAdapted = false

  constructor(pins: NamedRoots, { id, writer: writerId, keeps = 'all' }: RootsOptions) {
    this.#pins = pins
    this.keeps = keeps
    this.#metadataOnly = keeps !== 'all'
    // The disk's roots are named by writer, because a folder that is opened again, perhaps at another path, has written
    // nothing yet.
    this.#names = {
      state: `folder/${id}`,
      whole: `folder-whole/${id}`,
      writtenPrefix: `folder-written/${id}/`,
      stillApplying: `folder-next/${writerId}`,
      lastApplied: `folder-done/${writerId}`,
    }
  }

  get state(): CID | undefined {
    return this.#pins.kept(this.#names.state)
  }

  get lastApplied(): CID | undefined {
    return this.#pins.kept(this.#names.lastApplied)
  }

  get stillApplying(): CID | undefined {
    return this.#pins.kept(this.#names.stillApplying)
  }

  get whole(): CID | undefined {
    return this.#pins.kept(this.#names.whole)
  }

  /** The roots that keep this machine's own writes, by name. */
  written(): Map<string, CID> {
    return new Map(this.#pins.names(this.#names.writtenPrefix).map((name) => [name, this.#pins.kept(name)!]))
  }

  /**
   * Builds a block that links to newly written content, to serve as its garbage collection root. Undefined if there is
   * no content, or if this machine stores the whole folder, so that the state's root keeps the content.
   */
  listOf(contents: readonly CID[]): Block | undefined {
    return this.#metadataOnly && contents.length > 0 ? Block.of(codecs.dagCbor, encodeCbor(contents)) : undefined
  }

  async keepWritten(list: CID): Promise<void> {
    await this.#pins.keep(this.#names.writtenPrefix + list, list)
  }

  /** Makes `state` the folder's stored state. The option `writer` is the `BlockWriter` with the state's new blocks. */
  async keepState(state: CID, { stillApplying, written, isOwn, ...changeOptions }: StateChange): Promise<void> {
    // A machine that had all content still has it all after a change of its own.
    const staysWhole = isOwn && !this.#metadataOnly && this.whole?.equals(this.state) === true
    if (this.#metadataOnly) await this.adapt()

    const edits: RootEdit[] = []
    if (written) edits.push({ name: this.#names.writtenPrefix + written, root: written })
    if (stillApplying)
      edits.push({ name: this.#names.stillApplying, root: stillApplying, metadataOnly: this.#metadataOnly })
    edits.push({ name: this.#names.state, root: state, metadataOnly: this.#metadataOnly })
    if (staysWhole) edits.push({ name: this.#names.whole, root: state })

    await this.#pins.change({ edits, reason: superseded, ...changeOptions })
  }

  async releaseWhole(): Promise<void> {
    if (this.whole) await this.#pins.release([this.#names.whole], superseded)
  }

  /**
   * Records the state as applied to the disk, and releases `stillApplying`, which would retain purged content. The
   * write is deferred: if a crash loses it, the whole disk is compared.
   */
  async keepApplied(state: CID): Promise<void> {
    await this.#pins.keep(this.#names.lastApplied, state, {
      metadataOnly: this.#metadataOnly,
      drops: this.#names.stillApplying,
      isDeferred: true,
    })
  }

  /**
   * Updates the roots to match `keeps`, which may have changed since they were stored. If the machine does not keep
   * everything, the content stored so far is protected like its own writes, since it may exist nowhere else.
   */
  async adapt(): Promise<void> {
    const { state } = this
    if (this.#isAdapted) return

    if (state && this.#metadataOnly) {
      await this.#pins.keep(this.#names.writtenPrefix + state, state)
      await this.releaseWhole()
    }

    for (const name of [this.#names.state, this.#names.stillApplying, this.#names.lastApplied]) {
      const kept = this.#pins.kept(name)
      if (kept) await this.#pins.keep(name, kept, { metadataOnly: this.#metadataOnly })
    }
    this.#isAdapted = true
  }

  /** Releases the roots of local writes once groups keep their content. */
  async releaseWritten(names: readonly string[]): Promise<void> {
    await this.#pins.change({ edits: releasesOf(names), reason: { kind: 'grouped' }, isDeferred: true })
  }

  /** Releases the two states that describe the folder's directory on the disk. */
  async leaveDisk(): Promise<void> {
    await this.#pins.release([this.#names.lastApplied, this.#names.stillApplying], superseded)
  }

  async drop(reason: Reason): Promise<void> {
    await this.#pins.release([...this.written().keys(), this.#names.whole, this.#names.state], reason)
  }
}

/** For uses that touch neither `stillApplying` nor `lastApplied`, whose names alone need a writer ID. */
function rootsWithoutDisk(pins: NamedRoots, id: string): StateRoots {
  return new StateRoots(pins, { id, writer: '' })
}

/** The last state of a folder that is or was open here. */
export function lastLocalState(pins: NamedRoots, id: string): CID | undefined {
  return rootsWithoutDisk(pins, id).state
}

/** Releases the state for garbage collection. The folder must not be open. */
export async function dropState(pins: NamedRoots, id: string, reason: Reason): Promise<void> {
  await dropOfflineRoots(pins, id)
  await rootsWithoutDisk(pins, id).drop(reason)
}

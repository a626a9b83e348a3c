// A private folder's blocks are replicated in batches, called *groups*, and a recovery sends those groups. The newest
// changes may be in no group yet. This class finds them, so that the recovery can send them too:
// - this machine's own state of the folder, with its last changes and small edits that it received directly;
// - *staged* commits, whose blocks members keep until the groups have them. A *manifest* lists such blocks.
// It reads only the store, so it also works while the folder is paused or its disk is missing.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { Pins } from '../../content/pins/pins.ts'
import type { Votes } from '../../content/records/types.ts'
import { BlockIndex } from '../../core/block-index.ts'
import type { PeerId } from '../../core/peer.ts'
import { plainCid } from '../../core/sealed.ts'
import { walkBlocks } from '../../core/walk.ts'
import type { Ledger } from '../../network/rights/ledger.ts'
import { isAuthorIn } from '../../network/rights/state.ts'
import { manifestsIn, type Register, registerPrefix } from '../commits/register.ts'
import { registerIn } from '../commits/register-record.ts'
import { decodeHead } from '../registry/records.ts'
import { lastLocalState } from '../state/roots.ts'
import type { PrivateFolder } from './private-folder.ts'
import type { PrivateFolders } from './private-folders.ts'

export interface UngroupedDeps {
  ledger: Ledger
  pins: Pins
  /** Reads the register that orders the folder's commits. It is among the plain records, not in the vault. */
  votes: Pick<Votes, 'readVoted'>
  folders: PrivateFolders
}

/** A machine's *head*, encrypted: the record in which it announces its state of the folder. */
type SealedHead = { peer: PeerId; sealed: Uint8Array }

/** True if some head announces this machine's stored state as being completely in groups. */
function isStateGrouped({ id, store, sealing }: PrivateFolder, heads: readonly SealedHead[]): boolean {
  const state = lastLocalState(store.pins, id)
  if (!state) return false

  return heads.some(({ peer, sealed }) => {
    const bytes = sealing.openBytes(sealed)
    if (!bytes) return false

    const groupedState = decodeHead(peer, bytes).grouped
    return groupedState?.equals(state)
  })
}

/** The manifests of one commit are adjacent in the list, and share its `count`. Returns the last one of each commit. */
function finalManifestsOf(staged: Register['writers'][number]['staged']): CID[] {
  const finalOnes = staged.filter(({ count }, at) => staged[at + 1]?.count !== count)
  return finalOnes.map(({ manifest }) => manifest)
}

export class Ungrouped {
  readonly #deps: UngroupedDeps
  readonly #id: string
  readonly #register: Register
  /**
   * The folder, if this machine's state of it must be sent. Undefined if the groups have that state, or if this machine
   * has no write access, since no other machine would then accept its state.
   */
  readonly #folderToSend: PrivateFolder | undefined
  /** The blocks that have been sent, by their plaintext CIDs. */
  readonly #sent: BlockIndex

  constructor(deps: UngroupedDeps, id: string, heads: readonly SealedHead[]) {
    const { folders, ledger, votes } = deps
    this.#deps = deps
    this.#id = id
    this.#sent = new BlockIndex(folders.deps.random)

    const isAuthor = (id: string, peer: PeerId): boolean => isAuthorIn(ledger.state, id, peer)
    this.#register = registerIn({ isAuthor }, votes.readVoted(registerPrefix + id))

    const writableFolder = folders.all().find((folder) => folder.id === id && folder.access === 'write')
    if (writableFolder && !isStateGrouped(writableFolder, heads)) this.#folderToSend = writableFolder
  }

  /** The manifests of the commits that are staged here. Like a group's manifest, each lists sealed blocks. */
  get manifests(): CID[] {
    const { folders } = this.#deps
    return manifestsIn(this.#register).filter((cid) => folders.deps.store.has(cid))
  }

  /** This machine's stored state, if it must be sent. The value may change between two reads. */
  get state(): CID | undefined {
    return this.#folderToSend && lastLocalState(this.#folderToSend.store.pins, this.#id)
  }

  /** Notes an encrypted block that was sent, so that `sendRest` skips it. */
  noteSent(sealed: Uint8Array): void {
    // An encrypted block begins with its label (its encrypted hash), so the whole block can stand in for the label.
    const plain = this.#folderToSend?.sealing.plainOf({ label: sealed })
    if (plain) this.#sent.set(plain)
  }

  /**
   * Sends the blocks of `state` that are stored here and were not sent yet, encrypted under the current key. `state`
   * must have come from `this.state`.
   */
  async sendRest(state: CID, send: (sealed: Uint8Array) => Promise<void>, options: Abortable): Promise<void> {
    const { store: folderStore, sealing } = this.#folderToSend!
    const visit = async (cid: CID): Promise<void> => {
      const plain = plainCid(cid.multihash.digest)
      if (this.#sent.has(plain)) return
      this.#sent.set(plain)

      // Skip a block that cannot be read, unless the cause is an abort.
      const block = await folderStore.readable.get(cid, options).catch(() => options.signal?.throwIfAborted())
      if (block) await send(await sealing.sealBytes(block.bytes))
    }
    await walkBlocks({ ...this.#deps.folders.deps, readable: folderStore.readable }, state, visit, options)
  }

  /**
   * The labels (encrypted hashes) of `state`, and of each writer's last commit that is staged here. They tell the
   * recovering machine which states to look for besides those that the heads announce.
   */
  async labels(state: CID | undefined, options: Abortable): Promise<Uint8Array[]> {
    const { folders, pins } = this.#deps
    const { keys, store } = folders.deps
    const labels: Uint8Array[] = []
    if (state) {
      const key = await keys.current(this.#id)
      labels.push(key.labelOf(state.multihash.digest))
    }

    for (const { staged } of this.#register.writers) {
      const lastStored = finalManifestsOf(staged).findLast((manifest) => store.has(manifest))
      const label = lastStored && (await pins.pool.lastLabel(lastStored, options))
      if (label) labels.push(label)
    }
    return labels
  }
}

// Finds the private folder's blocks on the simulated disks, and decrypts them with the keys of all machines. Blocks are
// remembered once seen, so garbage collection cannot hide a leak.
//
// No machine stores a private block under its real CID. A reader stores the plaintext under a *hidden* CID, and the
// ciphertext, or *sealed* block, has a CID of its own. These two kinds of CIDs are the block's *names*.
import type { CID } from 'multiformats/cid'
import { isSealed, keyOfBlock } from '../../../core/block.ts'
import { type FolderKey, keyIdIn, plainCid, reveal, secretIn } from '../../../core/sealed.ts'
import { KeyRing } from '../../../network/rights/keys.ts'
import type { Statement } from '../../../network/rights/statement.ts'
import type { Peer } from '../peer/program.ts'
import { simulatedEnvelopes } from '../proofs.ts'

export interface PlainBlock {
  readonly cid: CID
  readonly bytes: Uint8Array
  /** For each machine, the names under which it has stored the block. */
  readonly names: Map<Peer, CID[]>
  /** The IDs of the keys with which the block has been encrypted on any disk. */
  readonly keyIds: Set<string>
}

/** How far one machine's disk has been read. */
interface Progress {
  /** The disk's change count at the last `update`; -1 before the first. */
  changes: number
  /** The multihashes of the blocks read so far, as text. */
  readHashes: Set<string>
  /** The machine's folder keys. */
  ring: KeyRing
}

/** Where a block was found. */
interface Place {
  peer: Peer
  name: CID
}

export class PrivateBlocks {
  /** All blocks seen so far, by the multihash of their plaintext. */
  readonly blocks = new Map<string, PlainBlock>()
  readonly #peers: readonly Peer[]
  readonly #progressByPeer = new Map<Peer, Progress>()
  readonly #statements = new Map<string, Statement>()

  constructor(peers: readonly Peer[]) {
    this.#peers = peers
  }

  /** Every ledger statement that any machine has had. */
  get statements(): Statement[] {
    return [...this.#statements.values()]
  }

  learn(statements: readonly Statement[]): void {
    for (const statement of statements) this.#statements.set(statement.id, statement)
  }

  /** The folder keys that a machine could decrypt if it had the ledger statements of all machines. */
  ringOf(peer: Peer): KeyRing {
    const { ring } = this.#progressOf(peer)
    ring.read(this.statements)
    return ring
  }

  get(cid: CID): PlainBlock | undefined {
    return this.blocks.get(keyOfBlock(cid))
  }

  /** The CIDs under which a machine stores a block now. */
  namesOn(peer: Peer, cid: CID): CID[] {
    return (this.get(cid)?.names.get(peer) ?? []).filter((name) => peer.disk.blocks.holds(name))
  }

  keys(): FolderKey[] {
    const folders = new Set<string>()
    for (const { content } of this.statements) {
      if (content.kind === 'keys') folders.add(content.folder)
    }

    const held = this.#peers.flatMap((peer) => [...folders].flatMap((folder) => this.ringOf(peer).held(folder)))
    const byId = new Map(held.map(({ key }) => [key.id, key]))
    return [...byId.values()]
  }

  /** Reads the blocks that are new since the last call. */
  update(): void {
    // Collecting the keys is costly, so do it only if there is a new sealed block.
    let keys: FolderKey[] | undefined
    for (const peer of this.#peers) {
      const progress = this.#progressOf(peer)
      const store = peer.disk.blocks
      if (progress.changes === store.memory.changes) continue
      progress.changes = store.memory.changes

      // `held` leaves out the blocks that it is given.
      const unread = store.held(progress.readHashes)
      for (const name of unread) {
        progress.readHashes.add(keyOfBlock(name))
        const bytes = store.read(name)!

        const isHidden = secretIn(name) !== undefined
        if (isHidden) this.#note(reveal(name), bytes, { peer, name })

        if (isSealed(name)) {
          keys ??= this.keys()
          this.#noteDecrypted(bytes, keys, { peer, name })
        }
      }
    }
  }

  /** Records the plaintext of a sealed block, if one of the keys opens it. */
  #noteDecrypted(sealedBytes: Uint8Array, keys: readonly FolderKey[], place: Place): void {
    const key = keys.find(({ id }) => id === keyIdIn(sealedBytes))
    const opened = key?.open(sealedBytes)
    if (!key || !opened) return

    const block = this.#note(plainCid(opened.digest), opened.plain, place)
    block.keyIds.add(key.id)
  }

  /** Records that a machine stores the plaintext block `cid`, under the CID `name`. */
  #note(cid: CID, bytes: Uint8Array, { peer, name }: Place): PlainBlock {
    const block = this.get(cid) ?? { cid, bytes, names: new Map(), keyIds: new Set() }
    this.blocks.set(keyOfBlock(cid), block)
    block.names.set(peer, [...(block.names.get(peer) ?? []), name])
    return block
  }

  #progressOf(peer: Peer): Progress {
    if (!this.#progressByPeer.has(peer)) {
      const ring = new KeyRing(peer.peer, simulatedEnvelopes(peer.peer))
      this.#progressByPeer.set(peer, { changes: -1, readHashes: new Set(), ring })
    }
    return this.#progressByPeer.get(peer)!
  }
}

/** The keys and values of all tables of a machine's store, and its block files. */
export function* bytesOn({ disk }: Peer): Generator<[where: string, bytes: Uint8Array]> {
  const { maps, files } = disk.blocks.memory
  for (const [name, map] of maps) {
    for (const [key, value] of map) {
      const bytes = value instanceof Uint8Array ? value : Buffer.from(JSON.stringify(value) ?? '')
      yield [`a key of its table '${name}'`, Buffer.from(key, 'latin1')]
      yield [`its table '${name}'`, bytes]
    }
  }
  for (const { bytes } of files.values()) yield ['a block file', bytes]
}

// Checks the stores of a settled cluster for ending.ts. Content that nothing needs must be gone, and no member may hold
// more for others than it offers.
import { CID } from 'multiformats/cid'
import { groupPrefix, pinSetPrefix, prefixOfSet } from '../../../content/pins/pin.ts'
import { type Block, codecs, keyOfBlock } from '../../../core/block.ts'
import type { Judged } from '../judged.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import { checkers, namesOf } from './block-checks.ts'
import { type PoolWorkload, poolFolder } from './workload.ts'

interface Needed {
  /** By block key, the blocks that the folder or a pin needs. */
  blocks: ReadonlyMap<string, CID>
  /** The keys of the blocks that the folder needs. */
  folderKeys: ReadonlySet<string>
}

export class StoreChecks {
  readonly #judged: Judged
  readonly #deps: Pick<Stage, 'ledger' | 'users'> & Pick<PoolWorkload, 'machines' | 'dags'> & { workload: PoolWorkload }
  readonly #members: Peer[]
  readonly #needed: Needed

  constructor(workload: PoolWorkload, judged: Judged, { members, needed }: { members: Peer[]; needed: Needed }) {
    const { stage, machines, dags } = workload
    this.#deps = { ledger: stage.ledger, users: stage.users, machines, dags, workload }
    this.#judged = judged
    this.#members = members
    this.#needed = needed
  }

  run(): void {
    const { workload, ledger, dags } = this.#deps
    const all = [...workload.texts.map(({ block }) => block), ...workload.pinned.flatMap(({ blocks }) => blocks)]
    const blocks = new Map(all.map((block) => [keyOfBlock(block.cid), block]))
    const exemptPeers = this.#losersOfInnerNodes()

    for (const [key, { cid }] of blocks) {
      if (this.#needed.blocks.has(key)) continue
      const holders = ledger.holdersOf(cid).filter((peer) => !exemptPeers.has(peer))
      this.#judged.check(
        checkers.removed,
        holders.length === 0,
        () => `${dags.nameOf(cid)} is still on ${namesOf(holders)}`,
      )
      for (const peer of holders) this.#settleOrphans(peer, cid)
    }

    for (const peer of this.#members) {
      if (!exemptPeers.has(peer)) this.#checkCapacity(peer, blocks)
    }
  }

  /**
   * A machine that missed a removal keeps the content as an "orphan" until an admin decides. This releases the orphans
   * that contain `removed`, or restores them if that fails, so that the next check passes.
   */
  #settleOrphans(holder: Peer, removed: CID): void {
    const { components, store, peer } = programOf(holder)
    for (const { id, cid } of components.pins.orphansHere()) {
      const roots = store.pins.names(prefixOfSet(id)).map((name) => store.pins.kept(name)!)
      if (cid) roots.push(CID.parse(cid))
      const hasRemoved = this.#deps.dags.blocksOf(...roots).some((block) => block.equals(removed))
      if (!hasRemoved) continue

      const ruling = peer.pinOrphans({ release: id }).catch(() => peer.pinOrphans({ restore: id }))
      void this.#deps.users.run(holder, `releases or restores the orphan ${id}`, () => ruling)
    }
  }

  /**
   * A store that has permanently lost an inner node cannot tell which blocks it linked to, so it keeps all blocks that
   * it had at that time.
   */
  #losersOfInnerNodes(): Set<Peer> {
    const { ledger, dags } = this.#deps
    const manifests = this.#members.flatMap((peer) => {
      const { pins } = programOf(peer).store
      // Look under both kinds of root. Holders keep a group's manifest. The group's creator also keeps it, under
      // `manifest/`, until the holders have proven their copies.
      const names = ['', 'manifest/'].flatMap((kind) => pins.names(kind + groupPrefix + pinSetPrefix))
      return names.flatMap((name) => dags.blocksOf(pins.kept(name)!))
    })

    const needed = [...this.#needed.blocks.values(), ...manifests]
    const lostNodes = needed.filter((cid) => cid.code !== codecs.raw && ledger.holdersOf(cid).length === 0)
    return new Set(lostNodes.flatMap((cid) => ledger.losersOf(cid)))
  }

  /** `blocks`: by key, all content that the users have added. */
  #checkCapacity({ name, capacity, disk, run }: Peer, blocks: ReadonlyMap<string, Block>): void {
    const { added, role } = this.#deps.machines.get(name)
    // Do not count the folder's blocks against the capacity of a machine that keeps them for itself. Even a lean
    // machine keeps its directory's files, including any from before it became lean, until others have them.
    const hasFiles = role !== 'holder' && run!.program!.folderOf(poolFolder)?.state.roots.keeps !== 'nothing'
    const isOwn = (key: string): boolean => added.has(key) || (hasFiles && this.#needed.folderKeys.has(key))

    let allBytes = 0
    let heldBytes = 0
    for (const [key, { cid, bytes }] of blocks) {
      allBytes += bytes.byteLength
      if (!isOwn(key) && disk.blocks.holds(cid)) heldBytes += bytes.byteLength
    }

    // A machine that has room for all content passes trivially, so it does not count as a case.
    if (capacity < allBytes) {
      const sentence = () => `${name} holds ${heldBytes} bytes for others, but offers only ${capacity}`
      this.#judged.check(checkers.capacity, heldBytes <= capacity, sentence)
    }
  }
}

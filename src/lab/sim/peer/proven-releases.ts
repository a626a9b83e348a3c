// Checks a release whose reason is `proven`: the machine believes that other holders have proven their copies, so the
// release must not give up the last copy of any block.
import type { CID } from 'multiformats/cid'
import { readManifest } from '../../../content/pins/groups/manifest.ts'
import { groupPrefix } from '../../../content/pins/pin.ts'
import { Block } from '../../../core/block.ts'
import type { Reason } from '../../../core/roots.ts'
import { vaultPrefix } from '../../../peer/home/tables.ts'
import type { Dags } from './dags.ts'
import { type Peer, programOf } from './program.ts'
import type { World } from './world.ts'

type Proven = Reason & { kind: 'proven' }

/** `peer` releases the root `name`, because the `provenHolders` have proven their copies. */
interface ProvenRelease {
  peer: Peer
  name: string
  root: CID
  provenHolders: Peer[]
  /** Describes the release, as the start of a finding. */
  releaseText: string
}

const checker = 'what is released as proven is on another disk'

export class ProvenReleases {
  readonly #world: World
  readonly #dags: Dags

  constructor(world: World, dags: Dags) {
    this.#world = world
    this.#dags = dags
  }

  /** Rejects only if the group's manifest is lost. */
  check(peer: Peer, name: string, { root, provers }: Proven, releaseText: string): Promise<void> {
    const provenHolders = this.#world.cluster.peers.filter((other) => provers.includes(other.peer))
    const provenRelease = { peer, name, root, provenHolders, releaseText }
    if (name.startsWith(vaultPrefix)) return this.#checkInStores(provenRelease)
    return this.#checkOnDisks(provenRelease)
  }

  /** Readers store the blocks of a private folder under other CIDs, so this asks their stores instead of the disks. */
  async #checkInStores({ peer, root, provenHolders, releaseText }: ProvenRelease): Promise<void> {
    const { judged, faults } = this.#world
    const { live } = await readManifest(programOf(peer).components.sealed.store, root)

    const isUnreliable = (prover: Peer): boolean =>
      !prover.run?.program || faults.wiped.has(prover.name) || programOf(prover).store.hasLosses
    if (provenHolders.some(isUnreliable)) return

    const isBacked = (cid: CID): boolean =>
      provenHolders.some((prover) => programOf(prover).components.sealed.store.has(cid))
    const unbackedBlock = live.find(({ cid }) => !isBacked(cid))
    const sentence = `${releaseText}, but none of the proven holders has ${unbackedBlock?.cid}`
    judged.check(checker, !unbackedBlock, sentence)
  }

  async #checkOnDisks({ peer, name, root, provenHolders, releaseText }: ProvenRelease): Promise<void> {
    const { cluster, ledger, judged } = this.#world
    const get = async (cid: CID): Promise<Block> => {
      const holder = cluster.peers.find(({ disk }) => disk.blocks.holds(cid))!
      return Block.known(cid, holder.disk.blocks.read(cid)!)
    }
    const manifest = name.includes(groupPrefix) ? await readManifest({ get }, root) : undefined

    // Find the machines whose copies remain after the release. That includes this one if it releases only the
    // `manifest/` root that it had as the group's creator, and is also a proven holder.
    const keepsOwnCopy = name.startsWith('manifest/') && provenHolders.includes(peer)
    const staying = cluster.peers.filter((other) => other !== peer || keepsOwnCopy)
    const hasLostCopy = (cid: CID): boolean => ledger.count(cid) > 0
    const isLast = (cid: CID): boolean =>
      peer.disk.blocks.holds(cid) && !hasLostCopy(cid) && !staying.some(({ disk }) => disk.blocks.holds(cid))

    // Bring the ledger of lost copies up to date before `isLast` reads it.
    ledger.update()
    const released = manifest?.live.map(({ cid }) => cid) ?? this.#dags.blocksOf(root)
    const unbackedBlock = released.find(isLast)
    const sentence = () => `${releaseText} with the only copy of ${this.#dags.nameOf(unbackedBlock!)}`
    judged.check(checker, !unbackedBlock, sentence)
  }
}

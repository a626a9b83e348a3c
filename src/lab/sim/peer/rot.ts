// Bit rot for the faults in faults.ts: silent corruption of the blocks that a simulated machine stores.
import type { CID } from 'multiformats/cid'
import { reveal } from '../../../core/sealed.ts'
import type { Peer } from './program.ts'
import type { World } from './world.ts'

export function sampleOfHeldBlocks({ random }: World, { disk }: Peer, share: number): CID[] {
  return disk.blocks.held().filter(() => random.unit() < share)
}

/**
 * Corrupts some of these blocks on `peer`. Content of the pool workload may always be corrupted, since only that
 * workload's checks tolerate losses. Any other block is corrupted only if two other machines have it, or if
 * `rotsAnything` is set.
 */
export function rot(
  { shape, cluster, history, ledger, pool, rights, faults }: World,
  peer: Peer,
  cids: readonly CID[],
): void {
  // If the run has a private folder, this tracks under which CIDs each machine stores its blocks.
  const privateBlocks = rights?.witness.disks
  privateBlocks?.update()

  const others = cluster.peers.filter((other) => other !== peer && !faults.gone.has(other))
  const holds = (other: Peer, cid: CID): boolean => {
    if (other.disk.blocks.holds(cid)) return true
    if (!privateBlocks) return false

    // A block of the private folder may be stored under another CID, as plaintext or as ciphertext.
    const plainCid = reveal(cid)
    const storedCids = privateBlocks.namesOn(other, plainCid)
    return storedCids.length > 0
  }
  const mayRot = (cid: CID): boolean => {
    if (shape.rotsAnything || pool?.dags.isContent(cid)) return true
    return others.filter((other) => holds(other, cid)).length >= 2
  }

  const rotten = ledger.rot(peer, cids.filter(mayRot))
  if (rotten.length === 0) return

  const names = rotten.map((cid) => pool?.dags.nameOf(cid) ?? cid)
  const what = names.length > 3 ? `${names.length} blocks` : names.join(', ')
  history.event(`${peer.name} has bit rot in ${what}`)
}

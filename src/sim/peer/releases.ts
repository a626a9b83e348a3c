// Compares the reason for a release with the disks and the users, at the moment at which the root goes.
import type { CID } from 'multiformats/cid'
import type { Guard, Reason } from '../../core/roots.ts'
import { vaultPrefix } from '../../home/tables.ts'
import { readManifest } from '../../pins/groups/manifest.ts'
import { Dags } from './dags.ts'
import { type Peer, programOf } from './program.ts'
import type { World } from './world.ts'

const checkers = {
  proven: 'what is released as proven is on another disk',
  ended: 'what is released as ended was removed',
}

export function checkingReleases(world: World, peer: Peer): Guard {
  const { judged, pool } = world
  return (name, root, reason) => {
    if (reason.kind === 'proven' && `${name}`.startsWith(vaultPrefix))
      void checkSealed(world, peer, reason).catch(() => {})
    else if (reason.kind === 'proven') checkProven(world, peer, reason.root)
    const dag = reason.kind === 'ended' && pool?.pinned.find((one) => one.root.equals(root))
    if (!dag || typeof name === 'string') return undefined
    const mayHaveEnded = dag.removals.length > 0 || dag.requests.some(({ expires, isDone }) => expires || !isDone)
    judged.check(checkers.ended, mayHaveEnded, `${peer.name} releases ${dag.name}, which nobody has removed`)
    return undefined
  }
}

/** An audit takes a sample, so it may miss a block that a fault has destroyed. */
function checkProven({ cluster, ledger, judged, pool }: World, peer: Peer, root: CID): void {
  const dags = pool?.dags ?? Dags.onDisks(cluster.peers)
  const isOnlyHere = (cid: CID): boolean =>
    peer.disk.blocks.holds(cid) && !cluster.peers.some((other) => other !== peer && other.disk.blocks.holds(cid))
  ledger.update()
  const last = dags.blocksOf(root).find((cid) => isOnlyHere(cid) && ledger.count(cid) === 0)
  judged.check(checkers.proven, !last, () => `${peer.name} releases the only copy of ${dags.nameOf(last!)}`)
}

/** Readers store the blocks of a private folder under other names, so the catalogs of the provers are asked. */
async function checkSealed(
  { cluster, judged, faults }: World,
  peer: Peer,
  reason: Reason & { kind: 'proven' },
): Promise<void> {
  const storeOf = (one: Peer): ReturnType<typeof programOf>['components']['sealed']['store'] =>
    programOf(one).components.sealed.store
  const provers = cluster.peers.filter((one) => one !== peer && reason.provers.includes(one.peer))
  const { live } = await readManifest(storeOf(peer), reason.root)
  if (provers.length === 0 || provers.some(({ run, name }) => !run?.program || faults.wiped.has(name))) return
  const last = live.find(({ cid }) => !provers.some((one) => storeOf(one).has(cid) || programOf(one).store.hasLosses))
  judged.check(checkers.proven, !last, `${peer.name} releases ${last?.cid}, which none of its provers has`)
}

// Compares the reason for a release with the disks and the users, at the moment at which the root goes.
import type { CID } from 'multiformats/cid'
import { Block } from '../../core/block.ts'
import type { Guard, Reason } from '../../core/roots.ts'
import { vaultPrefix } from '../../home/tables.ts'
import { groupPrefix } from '../../pins/group-keys.ts'
import { readManifest } from '../../pins/groups/manifest.ts'
import { seconds } from '../history.ts'
import { Dags } from './dags.ts'
import { type Peer, programOf } from './program.ts'
import type { World } from './world.ts'

type Proven = Reason & { kind: 'proven' }

const checkers = {
  proven: 'what is released as proven is on another disk',
  ended: 'what is released as ended was removed',
}

export function checkingReleases(world: World, peer: Peer): Guard {
  const { judged, pool } = world
  return (name, root, reason) => {
    const check = `${name}`.startsWith(vaultPrefix) ? checkSealed : checkPlain
    // It fails only if the manifest is lost.
    if (reason.kind === 'proven') void check(world, peer, reason, `${name}`).catch(() => {})
    const dag = reason.kind === 'ended' && pool?.pinned.find((one) => one.root.equals(root))
    if (!dag || typeof name === 'string') return undefined
    const mayHaveEnded = dag.removals.length > 0 || dag.requests.some(({ expires, isDone }) => expires || !isDone)
    judged.check(checkers.ended, mayHaveEnded, `${peer.name} releases ${dag.name}, which nobody has removed`)
    return undefined
  }
}

/** An audit takes a sample, so it may miss a block that a fault has destroyed. The writer of a group may be one of its holders. */
async function checkPlain(world: World, peer: Peer, { root, provers }: Proven, name: string): Promise<void> {
  const { cluster, ledger, judged, pool } = world
  const dags = pool?.dags ?? Dags.onDisks(cluster.peers)
  const get = async (cid: CID): Promise<Block> =>
    Block.known(cid, cluster.peers.find(({ disk }) => disk.blocks.holds(cid))!.disk.blocks.read(cid)!)
  const manifest = name.includes(groupPrefix) ? await readManifest({ get }, root) : undefined
  const isHolder = name.startsWith('manifest/') && provers.includes(peer.peer)
  const staying = cluster.peers.filter((other) => other !== peer || isHolder)
  const isOnlyHere = (cid: CID): boolean =>
    peer.disk.blocks.holds(cid) && !staying.some(({ disk }) => disk.blocks.holds(cid))
  ledger.update()
  const blocks = manifest?.live.map(({ cid }) => cid) ?? dags.blocksOf(root)
  const last = blocks.find((cid) => isOnlyHere(cid) && ledger.count(cid) === 0)
  const what = `at ${seconds(cluster.time.nowMs)}, ${peer.name} releases ${name}`
  judged.check(checkers.proven, !last, () => `${what} with the only copy of ${dags.nameOf(last!)}`)
}

/** Readers store the blocks of a private folder under other names, so the catalogs of the provers are asked. */
async function checkSealed(
  { cluster, judged, faults }: World,
  peer: Peer,
  reason: Proven,
  name: string,
): Promise<void> {
  const provers = cluster.peers.filter((one) => reason.provers.includes(one.peer))
  const { live } = await readManifest(programOf(peer).components.sealed.store, reason.root)
  if (provers.some((one) => !one.run?.program || faults.wiped.has(one.name) || programOf(one).store.hasLosses)) return
  const last = live.find(({ cid }) => !provers.some((one) => programOf(one).components.sealed.store.has(cid)))
  judged.check(checkers.proven, !last, `${peer.name} releases ${name}, and none of its provers has ${last?.cid}`)
}

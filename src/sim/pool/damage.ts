// Faults that the pool suffers besides those of any cluster: rot in any block, rot in all copies of one content, and days
// that pass, so that versions expire and the trash is emptied.
import type { CID } from 'multiformats/cid'
import { pick } from '../random.ts'
import type { Peer } from './machines.ts'
import type { PoolWorkload, WorkloadDeps } from './workload.ts'

export const dayMs = 86_400_000

export function damagesOf(
  { cluster, history, random, ledger, dags }: WorkloadDeps,
  { workload, cutPower }: { workload: PoolWorkload; cutPower: (peer: Peer) => void },
): ((peer: Peer) => void)[] {
  const rot = (peer: Peer, cids: readonly CID[]): void => {
    const rotten = ledger.rot(peer, cids).map((cid) => dags.nameOf(cid))
    const what = rotten.length > 3 ? `${rotten.length} blocks` : rotten.join(', ')
    if (rotten.length > 0) history.event(`${peer.name} has rot in ${what}`)
  }
  const rotShare = (share: number) => (peer: Peer) =>
    rot(
      peer,
      peer.disk.blocks.held().filter(() => random.unit() < share),
    )
  const rotContent = (peer: Peer): void => {
    const held = peer.disk.blocks.held()
    rot(
      peer,
      held.filter((cid) => dags.isContent(cid) && random.unit() < 0.5),
    )
  }
  const rotEverywhere = (): void => {
    const blocks =
      random.unit() < 0.6 ? workload.texts.map(({ block }) => block) : workload.pinned.flatMap(({ blocks }) => blocks)
    const held = blocks.filter(({ cid }) => ledger.holdersOf(cid).length > 0)
    if (held.length === 0) return
    const { cid } = pick(random, held)
    for (const peer of ledger.members()) rot(peer, [cid])
  }
  const passDays = (): void => {
    history.event('three days pass')
    cluster.skip(3 * dayMs)
    ledger.update()
  }
  return [
    rotShare(0.03),
    rotShare(1),
    rotContent,
    rotContent,
    rotEverywhere,
    rotEverywhere,
    passDays,
    passDays,
    cutPower,
  ]
}

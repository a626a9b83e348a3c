// Checks every release of a root against the disks. No release may expose the only copy of a needed block to garbage
// collection. If the reason for a release is `proven` (other holders have proven their copies) or `ended` (the pin was
// removed), that reason must also be true at the time of the release.
import type { CID } from 'multiformats/cid'
import { readManifest } from '../../../content/pins/groups/manifest.ts'
import { groupPrefix } from '../../../content/pins/pin.ts'
import { Block, codecs, keyOfBlock } from '../../../core/block.ts'
import type { Guard, Reason } from '../../../core/roots.ts'
import { includes } from '../../../folders/map/join.ts'
import type { State } from '../../../folders/map/types.ts'
import { vaultPrefix } from '../../../peer/home/tables.ts'
import { seconds } from '../history.ts'
import type { Pinned } from '../pool/workload.ts'
import { Dags } from './dags.ts'
import { type Peer, programOf } from './program.ts'
import type { World } from './world.ts'

type Proven = Reason & { kind: 'proven' }
type OnlyCopy = { cid: CID; release: string }

const checkers = {
  needed: 'no release gives up the only copy of what is needed',
  proven: 'what is released as proven is on another disk',
  ended: 'what is released as ended was removed',
}

const mayHaveEnded = ({ requests, removals }: Pinned): boolean =>
  removals.length > 0 || requests.some(({ expires, isDone }) => expires || !isDone)

export class ReleaseWatch {
  readonly #world: World
  readonly #dags: Dags
  /** By machine and block key, the blocks that only this machine had, each with the last release that covered it. */
  readonly #onlyCopies = new Map<Peer, Map<string, OnlyCopy>>()
  /** By ID, the state of each plain folder as it was last seen on each machine. */
  readonly #states = new Map<string, Map<Peer, State>>()
  /**
   * The IDs of folders that were removed or made private. Their blocks no longer count as needed here; ../conversion/
   * checks converted folders.
   */
  readonly #ended = new Set<string>()

  constructor(world: World) {
    this.#world = world
    this.#dags = world.pool?.dags ?? Dags.onDisks(world.cluster.peers)
  }

  /** Returns a store guard that observes the releases during one run of a machine's program. */
  guardOf(peer: Peer): Guard {
    const { judged, pool, cluster } = this.#world
    const watched = new Map<string, OnlyCopy>()
    this.#onlyCopies.set(peer, watched)
    return (name, root, reason) => {
      const release = `at ${seconds(cluster.time.nowMs)}, ${peer.name} releases ${name} as '${reason.kind}'`
      const here = this.#dags.blocksOf(root).filter((cid) => !this.#isExcused(peer, cid) && peer.disk.blocks.holds(cid))
      const rooted = new Set(here.length > 0 ? this.#rootedOn(peer) : [])
      for (const cid of here) if (rooted.has(keyOfBlock(cid))) watched.set(keyOfBlock(cid), { cid, release })
      judged.add(checkers.needed)
      const dag =
        reason.kind === 'ended' && typeof name !== 'string' && pool?.pinned.find((one) => one.root.equals(root))
      if (dag) judged.check(checkers.ended, mayHaveEnded(dag), `${release}, but ${dag.name} was never unpinned`)
      // Ignore errors: `#checkProven` throws only if the group's manifest is lost, and then it cannot check anything.
      if (reason.kind === 'proven') void this.#checkProven(peer, `${name}`, reason, release).catch(() => {})
      return undefined
    }
  }

  /**
   * Checks that the releases so far have left every needed block under some root. This runs after each step, and not at
   * the release, because other roots may take over the blocks in the same transaction.
   */
  observe(running: readonly Peer[]): void {
    for (const peer of running) this.#noteStates(peer)
    for (const peer of running) {
      // Skip a peer in mid-transaction, whose new root is visible while the folder has the old state. The next call
      // checks it.
      if (
        programOf(peer)
          .online.folders?.plain.all()
          .some(({ state }) => state.roots.state?.equals(state.cid) === false)
      )
        continue
      const watched = this.#onlyCopies.get(peer)!
      for (const [key, { cid }] of watched) if (this.#isExcused(peer, cid)) watched.delete(key)
      const rooted = new Set(watched.size > 0 ? this.#rootedOn(peer) : [])
      const dropped = [...watched].filter(([key]) => !rooted.has(key) && watched.delete(key))
      const needed = new Set(dropped.length > 0 ? this.#needed() : [])
      for (const [key, { cid, release }] of dropped)
        this.#world.judged.check(
          checkers.needed,
          !needed.has(key),
          `${release}, but it has the only copy of ${this.#dags.nameOf(cid)}`,
        )
    }
  }

  #noteStates(peer: Peer): void {
    const open = programOf(peer).online.folders?.plain.all() ?? []
    for (const { options, state } of open)
      this.#states.set(options.id, (this.#states.get(options.id) ?? new Map()).set(peer, state.state))
    for (const [id, byPeer] of this.#states) {
      const isClosed = !open.some(({ options }) => options.id === id) && byPeer.delete(peer)
      if (isClosed && !this.#world.faults.wiped.has(peer.name)) this.#ended.add(id)
    }
  }

  /**
   * Whether a block is exempt from the check. It is if another machine stores it, or if it was added on a machine that
   * has been lean and may have it as a file. It is also exempt once any copy has been lost, since an audit may have
   * missed that loss.
   */
  #isExcused(peer: Peer, cid: CID): boolean {
    const { cluster, ledger, pool } = this.#world
    if (cluster.peers.some((one) => one !== peer && one.disk.blocks.holds(cid)) || ledger.count(cid) > 0) return true
    const machines = cluster.peers.flatMap(({ name }) => pool?.machines.get(name) ?? [])
    return machines.some(({ wasLean, added }) => wasLean && added.has(keyOfBlock(cid)))
  }

  /** The keys of the blocks that garbage collection would keep. */
  #rootedOn(peer: Peer): string[] {
    const roots = [...(peer.run?.program?.store.pins.all() ?? [])]
    const below = (isPartial: boolean): CID[] =>
      this.#dags.blocksOf(...roots.flatMap(({ cid, metadataOnly = false }) => (metadataOnly === isPartial ? cid : [])))
    return [...below(false), ...below(true).filter(({ code }) => code !== codecs.raw)].map(keyOfBlock)
  }

  /**
   * The keys of the blocks of live pins and current files. If machines have concurrent states of a folder, a block
   * counts only if all of that folder's states contain it.
   */
  #needed(): string[] {
    const keysOf = (roots: CID[]): string[] => this.#dags.blocksOf(...roots).map(keyOfBlock)
    const current = this.#states.entries().flatMap(([id, byPeer]) => {
      if (this.#ended.has(id) || byPeer.size === 0) return []
      const states = [...byPeer.values()]
      const latest = states.find((one) => states.every((other) => includes(one, other)))
      const files = (latest ? [latest] : states).map(({ top }) => new Set(keysOf(top ? [top.unixfsRoot] : [])))
      return files.reduce((a, b) => a.intersection(b))
    })
    return [...keysOf(this.#world.pool?.pinned.flatMap((dag) => (mayHaveEnded(dag) ? [] : dag.root)) ?? []), ...current]
  }

  async #checkProven(peer: Peer, name: string, { root, provers }: Proven, release: string): Promise<void> {
    const { cluster, ledger, judged, faults } = this.#world
    const proving = cluster.peers.filter((one) => provers.includes(one.peer))
    // Readers store the blocks of a private folder under other CIDs, so ask the provers' stores instead of the disks.
    if (name.startsWith(vaultPrefix)) {
      const { live } = await readManifest(programOf(peer).components.sealed.store, root)
      if (proving.some((one) => !one.run?.program || faults.wiped.has(one.name) || programOf(one).store.hasLosses))
        return
      const last = live.find(({ cid }) => !proving.some((one) => programOf(one).components.sealed.store.has(cid)))
      return void judged.check(checkers.proven, !last, `${release}, but none of the proven holders has ${last?.cid}`)
    }
    const get = async (cid: CID): Promise<Block> =>
      Block.known(cid, cluster.peers.find(({ disk }) => disk.blocks.holds(cid))!.disk.blocks.read(cid)!)
    const manifest = name.includes(groupPrefix) ? await readManifest({ get }, root) : undefined
    // Find the machines whose copies remain after the release. That includes this one if it releases only the
    // `manifest/` root that it had as the group's creator, and is also a proven holder.
    const staying = cluster.peers.filter(
      (one) => one !== peer || (name.startsWith('manifest/') && proving.includes(one)),
    )
    const isLast = (cid: CID): boolean =>
      peer.disk.blocks.holds(cid) && ledger.count(cid) === 0 && !staying.some(({ disk }) => disk.blocks.holds(cid))
    ledger.update()
    const last = (manifest?.live.map(({ cid }) => cid) ?? this.#dags.blocksOf(root)).find(isLast)
    judged.check(checkers.proven, !last, () => `${release} with the only copy of ${this.#dags.nameOf(last!)}`)
  }
}

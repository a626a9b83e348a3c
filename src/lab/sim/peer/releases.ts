// Checks every release of a root against the disks. A root protects its blocks from garbage collection, and a release
// removes it. No release may expose the only copy of a needed block. If the reason for a release is `proven` (other
// holders have proven their copies) or `ended` (the pin was removed), that reason must be true at that time.
import type { CID } from 'multiformats/cid'
import { codecs, keyOfBlock } from '../../../core/block.ts'
import type { Guard } from '../../../core/roots.ts'
import { includes } from '../../../folders/map/join.ts'
import type { State } from '../../../folders/map/types.ts'
import { seconds } from '../history.ts'
import type { Pinned } from '../pool/workload.ts'
import { Dags } from './dags.ts'
import { type Peer, programOf } from './program.ts'
import { ProvenReleases } from './proven-releases.ts'
import type { World } from './world.ts'

type OnlyCopy = { cid: CID; releaseText: string }

const checkers = {
  needed: 'no release gives up the only copy of what is needed',
  ended: 'what is released as ended was removed',
}

/** True if the pin was removed, was made with an expiry time, or has a request that is not known to have succeeded. */
const mayHaveEnded = ({ requests, removals }: Pinned): boolean =>
  removals.length > 0 || requests.some(({ expires, isDone }) => expires || !isDone)

/** Without the group's manifest, a `proven` release cannot be checked. */
function ignoreLostManifest(): void {}

/** True while a folder's new root is visible, and the folder still has the old state. */
function isInTransaction(peer: Peer): boolean {
  const folders = programOf(peer).online.folders?.plain.all() ?? []
  return folders.some(({ state: shared }) => {
    const storedCid = shared.roots.state
    return storedCid ? !storedCid.equals(shared.cid) : false
  })
}

export class ReleaseWatch {
  readonly #world: World
  readonly #dags: Dags
  readonly #provenReleases: ProvenReleases
  /** By machine and block key, the blocks that only this machine had, each with the last release that covered it. */
  readonly #onlyCopies = new Map<Peer, Map<string, OnlyCopy>>()
  /** By ID, the state of each plain folder as it was last seen on each machine. */
  readonly #states = new Map<string, Map<Peer, State>>()
  /**
   * The IDs of folders that were removed or made private. Their blocks no longer count as needed here; ../conversion/
   * checks converted folders.
   */
  readonly #endedFolderIds = new Set<string>()

  constructor(world: World) {
    this.#world = world
    this.#dags = world.pool?.dags ?? Dags.onDisks(world.cluster.peers)
    this.#provenReleases = new ProvenReleases(world, this.#dags)
  }

  /** Returns a store guard that observes the releases during one run of a machine's program. */
  guardOf(peer: Peer): Guard {
    const watched = new Map<string, OnlyCopy>()
    this.#onlyCopies.set(peer, watched)

    return (name, root, reason) => {
      const { nowMs } = this.#world.cluster.time
      const releaseText = `at ${seconds(nowMs)}, ${peer.name} releases ${name} as '${reason.kind}'`
      for (const cid of this.#onlyCopiesBelow(peer, root)) watched.set(keyOfBlock(cid), { cid, releaseText })
      this.#world.judged.add(checkers.needed)

      // The root of a pin is named by its CID, and every other root by a string.
      const isPin = typeof name !== 'string'
      if (reason.kind === 'ended' && isPin) this.#checkEnded(root, releaseText)
      if (reason.kind === 'proven')
        void this.#provenReleases.check(peer, `${name}`, reason, releaseText).catch(ignoreLostManifest)

      // A guard can return a promise to delay or refuse the release. This one only observes.
      return undefined
    }
  }

  /** The blocks below `root` that only `peer` has, and that its garbage collection would still keep. */
  #onlyCopiesBelow(peer: Peer, root: CID): CID[] {
    const unexcusedBlocks = this.#dags
      .blocksOf(root)
      .filter((cid) => !this.#isExcused(peer, cid) && peer.disk.blocks.holds(cid))
    if (unexcusedBlocks.length === 0) return []

    const rooted = new Set(this.#rootedKeysOn(peer))
    return unexcusedBlocks.filter((cid) => rooted.has(keyOfBlock(cid)))
  }

  #checkEnded(root: CID, releaseText: string): void {
    const { judged, pool } = this.#world
    const dag = pool?.pinned.find((pinned) => pinned.root.equals(root))
    if (dag) judged.check(checkers.ended, mayHaveEnded(dag), `${releaseText}, but ${dag.name} was never unpinned`)
  }

  /**
   * Checks that the releases so far have left every needed block under some root. This runs after each step, and not at
   * the release, because other roots may take over the blocks in the same transaction.
   */
  observe(running: readonly Peer[]): void {
    for (const peer of running) this.#noteStates(peer)
    for (const peer of running) {
      // A peer in mid-transaction is checked by the next call.
      if (!isInTransaction(peer)) this.#checkOnlyCopies(peer)
    }
  }

  #checkOnlyCopies(peer: Peer): void {
    const watched = this.#onlyCopies.get(peer)!
    for (const [key, { cid }] of watched) {
      if (this.#isExcused(peer, cid)) watched.delete(key)
    }
    if (watched.size === 0) return

    const rooted = new Set(this.#rootedKeysOn(peer))
    const dropped = [...watched].filter(([key]) => !rooted.has(key))
    if (dropped.length === 0) return

    const needed = new Set(this.#neededKeys())
    for (const [key, { cid, releaseText }] of dropped) {
      watched.delete(key)
      const sentence = `${releaseText}, but it has the only copy of ${this.#dags.nameOf(cid)}`
      this.#world.judged.check(checkers.needed, !needed.has(key), sentence)
    }
  }

  /**
   * Records the states of the peer's plain folders. A folder that it has closed has ended, unless its disk was wiped.
   */
  #noteStates(peer: Peer): void {
    const openFolders = programOf(peer).online.folders?.plain.all() ?? []
    for (const { options, state } of openFolders) {
      const byPeer = this.#states.get(options.id) ?? new Map<Peer, State>()
      this.#states.set(options.id, byPeer.set(peer, state.state))
    }

    for (const [id, byPeer] of this.#states) {
      if (openFolders.some(({ options }) => options.id === id)) continue
      const wasOpen = byPeer.delete(peer)
      if (wasOpen && !this.#world.faults.wiped.has(peer.name)) this.#endedFolderIds.add(id)
    }
  }

  /** Whether a block is exempt from the check for only copies. */
  #isExcused(peer: Peer, cid: CID): boolean {
    const { cluster, pool } = this.#world
    const isElsewhere = cluster.peers.some((other) => other !== peer && other.disk.blocks.holds(cid))
    if (isElsewhere) return true

    // Once any copy has been lost, an audit may have missed that loss.
    const lostCopies = this.#world.ledger.count(cid)
    if (lostCopies > 0) return true

    // A *lean* machine keeps content as the user's files instead of as blocks, so it may still have what it added.
    const machines = cluster.peers.flatMap(({ name }) => pool?.machines.get(name) ?? [])
    return machines.some(({ wasLean, added }) => wasLean && added.has(keyOfBlock(cid)))
  }

  /** The keys of the blocks that garbage collection would keep. */
  #rootedKeysOn(peer: Peer): string[] {
    const roots = [...(peer.run?.program?.store.pins.all() ?? [])]
    const whole = roots.filter(({ metadataOnly }) => !metadataOnly).map(({ cid }) => cid)
    const partial = roots.filter(({ metadataOnly }) => metadataOnly).map(({ cid }) => cid)

    const blocks = this.#dags.blocksOf(...whole)
    const metadata = this.#dags.blocksOf(...partial).filter(({ code }) => code !== codecs.raw)
    return [...blocks, ...metadata].map(keyOfBlock)
  }

  /**
   * The keys of the blocks of live pins and current files. If machines have concurrent states of a folder, a block
   * counts only if all of that folder's states contain it.
   */
  #neededKeys(): string[] {
    const pinned = this.#world.pool?.pinned ?? []
    const livePins = pinned.filter((dag) => !mayHaveEnded(dag))
    const needed = this.#keysBelow(livePins.map(({ root }) => root))

    for (const [id, byPeer] of this.#states) {
      if (this.#endedFolderIds.has(id) || byPeer.size === 0) continue
      needed.push(...this.#currentInAll([...byPeer.values()]))
    }
    return needed
  }

  /** The keys of the current files' blocks: in the state that includes all others, or else in every state. */
  #currentInAll(states: State[]): Set<string> {
    const latest = states.find((state) => states.every((other) => includes(state, other)))
    const relevant = latest ? [latest] : states
    const keySets = relevant.map(({ top }) => new Set(top ? this.#keysBelow([top.unixfsRoot]) : []))
    return keySets.reduce((a, b) => a.intersection(b))
  }

  #keysBelow(roots: readonly CID[]): string[] {
    return this.#dags.blocksOf(...roots).map(keyOfBlock)
  }
}

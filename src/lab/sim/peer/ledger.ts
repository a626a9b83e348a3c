// The simulator's ground truth, unrelated to the ledger of roles: the existing copies of each block, and every copy
// that a fault has destroyed. A copy is a durable block in a member's store that matches its hash; a user's file never
// counts. A loss is "excused", which means that a status may still count the copy, until the cluster has had time to
// detect it.
//
// There are two clocks. *Run time* is the simulated time in which machines have run. *Calendar time* also includes the
// time that the simulator has skipped, in which no work happens.
import type { CID } from 'multiformats/cid'
import { keyOfBlock } from '../../../core/block.ts'
import { times } from '../../../core/times.ts'
import type { BlockDisk } from '../block-disk.ts'
import type { Cluster } from '../cluster.ts'
import type { Faults } from '../faults.ts'
import type { Peer, PeerProgram } from './program.ts'

/** A coordinator queries each holder again after this much calendar time, so it must then know of a detectable loss. */
const noticeMs = times.pinsConfirmedMs
/** The run time that machines get after `noticeMs` to detect a loss, because `noticeMs` may have been skipped. */
const catchUpMs = 60_000

interface Loss {
  peer: Peer
  /** `left`: the member left the cluster or released its copy, without a fault. */
  kind: 'destroyed' | 'left'
  /** In calendar time. Undefined for corruption that no scrub (`verify`) has read yet. */
  detectableSinceMs: number | undefined
  /** In run time. By default it is infinite until `update` sets a limit. */
  excusedUntilMs: number
}

interface LedgerDeps {
  cluster: Cluster<PeerProgram>
  faults: Faults<PeerProgram>
  storage: { has(peer: Peer): boolean }
}

export class CopyLedger {
  readonly #cluster: Cluster<PeerProgram>
  readonly #deps: LedgerDeps
  /** The disk that each member was last seen with. */
  readonly #disks = new Map<Peer, BlockDisk>()
  readonly #losses: Loss[] = []
  readonly #lossesByBlock = new Map<string, Loss[]>()

  constructor(deps: LedgerDeps) {
    this.#cluster = deps.cluster
    this.#deps = deps
  }

  /** The members that may hold unencrypted content, running or not. */
  members(): Peer[] {
    const { faults, storage } = this.#deps
    return this.#cluster.peers.filter((peer) => !faults.gone.has(peer) && !storage.has(peer))
  }

  holdersOf(cid: CID): Peer[] {
    return this.members().filter(({ disk }) => disk.blocks.holds(cid))
  }

  /** Members that have lost their copy of the block, but that a status may still count as holders. */
  excusedFor(cid: CID): Peer[] {
    const excused = this.#lossesOf(cid).filter(({ excusedUntilMs }) => this.#runTimeMs < excusedUntilMs)
    return excused.map(({ peer }) => peer)
  }

  /** Machines that have lost a copy of the block at some time. */
  losersOf(cid: CID): Peer[] {
    return this.#lossesOf(cid).map(({ peer }) => peer)
  }

  /** The number of copies of a block that were lost since the run began. `kind` restricts it to one kind of loss. */
  count(cid: CID, kind?: Loss['kind']): number {
    return this.#lossesOf(cid).filter((loss) => kind === undefined || loss.kind === kind).length
  }

  /** True when the cluster should have noticed every loss, so that none is excused any more. */
  get isAllNoticeable(): boolean {
    return this.#losses.every(({ excusedUntilMs }) => excusedUntilMs <= this.#runTimeMs)
  }

  /** Corrupts each of these blocks that the member holds, and returns the corrupted ones. */
  rot(peer: Peer, cids: readonly CID[]): CID[] {
    this.update()
    const held = cids.filter((cid) => peer.disk.blocks.holds(cid))
    peer.disk.blocks.lose(held)
    this.#addLoss(held, { peer, kind: 'destroyed', detectableSinceMs: undefined })
    return held
  }

  /** Runs a fault that the machine can detect immediately. Records and returns the blocks that it destroys. */
  destroy(peer: Peer, fault: () => void): CID[] {
    this.update()
    const before = peer.disk.blocks.held()
    fault()
    const lost = before.filter((cid) => !peer.disk.blocks.holds(cid))
    this.#addLoss(lost, { peer, kind: 'destroyed', detectableSinceMs: this.#calendarMs })
    return lost
  }

  /**
   * Records that a machine releases its copies by becoming lean or partial. The loss has the kind `left`, and is not
   * excused: a status must stop counting these copies at once.
   */
  giveUp(peer: Peer, cids: readonly CID[]): void {
    const held = cids.filter((cid) => peer.disk.blocks.holds(cid))
    this.#addLoss(held, { peer, kind: 'left', detectableSinceMs: this.#calendarMs, excusedUntilMs: this.#runTimeMs })
  }

  /** Runs a scrub. Corruption that existed when the scrub started counts as detectable once it ends. */
  async scrub(peer: Peer, program: PeerProgram): Promise<void> {
    const unread = this.#losses.filter((loss) => loss.peer === peer && loss.detectableSinceMs === undefined)
    await program.peer.verify()
    for (const loss of unread) loss.detectableSinceMs ??= this.#calendarMs
  }

  /**
   * Records the loss of all copies on machines that were wiped or have gone since the last call. A loss that has been
   * detectable for `noticeMs` stays excused for only another `catchUpMs`.
   */
  update(): void {
    for (const peer of this.#cluster.peers) this.#trackDisk(peer)

    for (const loss of this.#losses) {
      if (loss.detectableSinceMs === undefined) continue

      const isDue = this.#calendarMs - loss.detectableSinceMs >= noticeMs
      if (isDue) loss.excusedUntilMs = Math.min(loss.excusedUntilMs, this.#runTimeMs + catchUpMs)
    }
  }

  /** If the machine has gone or has a new disk, records the loss of all blocks on its previous disk. */
  #trackDisk(peer: Peer): void {
    const { gone, wiped } = this.#deps.faults
    const previousDisk = this.#disks.get(peer)
    const currentDisk = gone.has(peer) ? undefined : peer.disk.blocks
    if (previousDisk === currentDisk) return

    if (currentDisk) this.#disks.set(peer, currentDisk)
    else this.#disks.delete(peer)
    if (!previousDisk) return

    for (const loss of this.#losses) {
      if (loss.peer === peer) loss.detectableSinceMs ??= this.#calendarMs
    }
    const kind = wiped.has(peer.name) ? 'destroyed' : 'left'
    this.#addLoss(previousDisk.held(), { peer, kind, detectableSinceMs: this.#calendarMs })
  }

  get #runTimeMs(): number {
    return this.#cluster.time.nowMs
  }

  get #calendarMs(): number {
    return this.#runTimeMs + this.#cluster.skippedMs
  }

  #lossesOf(cid: CID): readonly Loss[] {
    return this.#lossesByBlock.get(keyOfBlock(cid)) ?? []
  }

  #addLoss(cids: readonly CID[], what: Omit<Loss, 'excusedUntilMs'> & { excusedUntilMs?: number }): void {
    if (cids.length === 0) return

    const loss = { excusedUntilMs: Number.POSITIVE_INFINITY, ...what }
    this.#losses.push(loss)
    for (const cid of cids) this.#lossesByBlock.set(keyOfBlock(cid), [...this.#lossesOf(cid), loss])
  }
}

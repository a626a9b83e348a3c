// Snapshots of machines, and rollbacks of a whole machine, of its home or of its folder's disk. What a rollback takes from its last
// machine is no longer owed. A folder's disk that goes back must not be shared until its user decides.
import type { Edit, Held } from '../../../folders/types.ts'
import type { Faults } from '../faults.ts'
import { differencesOf } from '../folders/ending.ts'
import type { Peer, PeerProgram } from '../peer/program.ts'
import { pick } from '../random.ts'
import type { Shared } from './record.ts'
import type { HistoryView } from './view.ts'

export type Part = 'machine' | 'home' | 'files'

interface Snapshot {
  restoreHome: () => void
  restoreFiles: () => void
  kept: ReadonlySet<Shared | string>
  atMs: number
  /** The folder's state had all that was on the disk, and the reverse. */
  wasInStep: boolean
}

const checker = 'an older disk is not shared'

export class Snapshots {
  readonly #workload: HistoryView
  readonly #taken = new Map<Peer, Snapshot[]>()
  /** Machines whose folder's disk has gone back, with what it has that must not be reported. */
  readonly #doubtful = new Map<Peer, ReadonlyMap<string, string | null | undefined>>()
  /** Machines that have been rolled back. */
  readonly #disturbed = new Set<Peer>()

  constructor(workload: HistoryView) {
    this.#workload = workload
  }

  /** Of a running machine, as a power cut would leave it, or of a stopped one. */
  take(peer: Peer): void {
    const { stage, machines, kept } = this.#workload
    this.#workload.look(stage.cluster.running())
    const [{ disk }, folder] = [machines.get(peer.name), this.#workload.folderAt(peer)]
    const snapshot: Snapshot = {
      ...{ restoreHome: peer.disk.snapshot(), restoreFiles: disk.snapshot(), atMs: stage.cluster.time.nowMs },
      ...{ kept: kept.get(peer.name) ?? new Set(), wasInStep: false },
    }
    stage.history.event(`a snapshot of ${peer.name} is taken`)
    this.#taken.set(peer, [...(this.#taken.get(peer) ?? []), snapshot])
    if (folder && folder.state.done === folder.state.root)
      differencesOf(folder, disk).then(
        (differences) => Object.assign(snapshot, { wasInStep: differences.length === 0 }),
        () => {},
      )
  }

  /** The machine is switched off and set back. It then starts, often cut off, and its user goes on working at once. */
  rollBack(peer: Peer, part: Part, faults: Faults<PeerProgram>, work: () => void): void {
    const { stage, machines, record, name, kept } = this.#workload
    const { cluster, random, history, users } = stage
    const taken = this.#taken.get(peer)!
    const snapshot = pick(random, taken)
    taken.length = taken.indexOf(snapshot) + 1
    this.#workload.look(cluster.running())
    const { disk } = machines.get(peer.name)
    const before = disk.tree
    history.event(`${peer.name} (${part}) goes back to ${(snapshot.atMs / 1000).toFixed(3)} s`)
    cluster.crash(peer, { power: false })
    users.abandon(peer)
    this.#doubtful.delete(peer)
    if (part !== 'home') snapshot.restoreFiles()
    if (part !== 'files') {
      snapshot.restoreHome()
      kept.set(peer.name, snapshot.kept)
      const remains = (one: Shared | string): boolean => kept.values().some((set) => set.has(one))
      record.rolledBack(remains)
      name.rolledBack(remains)
    } else if (snapshot.wasInStep && !this.#disturbed.has(peer) && this.#hasRightClock(peer)) {
      const after = disk.tree
      const isDistinct = (path: string): boolean => before.get(path) !== after.get(path)
      this.#doubtful.set(
        peer,
        new Map([...before.keys(), ...after.keys()].filter(isDistinct).map((path) => [path, after.get(path)])),
      )
    }
    this.#disturbed.add(peer)
    if (random.unit() < 0.5) {
      cluster.partition([peer])
      cluster.time.schedule(3_000 + 12_000 * random.unit(), () => cluster.fabric.heal())
    }
    faults.start(peer)
    cluster.time.schedule(500 + 1_000 * random.unit(), () => users.isWorking && work())
  }

  /** A user who restores a disk lets the program look at it before working there again. */
  awaitsScan(peer: Peer): boolean {
    const status = this.#workload.folderAt(peer)?.disk.status()
    const doubtful = this.#doubtful.get(peer)
    if (doubtful && status?.scannedAtMs !== undefined && status.state !== 'scanning') {
      this.#workload.stage.judged.add(checker, doubtful.size)
      this.#doubtful.delete(peer)
    }
    return this.#doubtful.has(peer)
  }

  reported(peer: Peer, { path, now }: Edit): void {
    const [older, content] = [this.#doubtful.get(peer), now && (now.type === 'folder' ? null : `${now.cid}`)]
    if (older?.has(path) && older.get(path) === content && this.#hasRightClock(peer))
      this.#workload.stage.judged.check(checker, false, `${peer.name} has shared ${path} from its older disk`)
  }

  deciding(peer: Peer, { reasons }: Held): void {
    const isExpected =
      reasons.every(({ reason }) => reason === 'suspect') || this.#disturbed.has(peer) || !this.#hasRightClock(peer)
    this.#workload.stage.judged.check('files are held for a reason', isExpected, `${peer.name} holds files`)
    this.awaitsScan(peer)
  }

  #hasRightClock(peer: Peer): boolean {
    return !this.#workload.stage.cluster.skewed.has(peer)
  }
}

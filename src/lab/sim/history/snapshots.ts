// Takes snapshots of machines (disk images, not folder snapshots), and rolls back a whole machine, its home directory
// or its folder's disk. A version whose last copy a rollback destroys need not be retained. The outdated files on a
// rolled-back disk must not be shared until the user accepts them.

import type { Edit, Held } from '../../../folders/types.ts'
import { mayFailUnderFaults } from '../expected-failure.ts'
import type { Faults } from '../faults.ts'
import { differencesOf } from '../folders/ending.ts'
import type { UserDisk } from '../folders/user-disk.ts'
import type { Peer, PeerProgram } from '../peer/program.ts'
import { pick } from '../random.ts'
import type { SharedVersion } from './record.ts'
import type { HistoryView } from './view.ts'

export type Part = 'machine' | 'home' | 'files'

/** What a disk has at a path: the CID of a file, null for a directory, or undefined for nothing. */
type PathContent = string | null | undefined

interface Snapshot {
  restoreHome: () => void
  restoreFiles: () => void
  /** What the machine had: file versions, and the words that users append to a replicated record (see name.ts). */
  kept: ReadonlySet<SharedVersion | string>
  atMs: number
  /** True if the disk matched the folder's state when the snapshot was taken. */
  wasInStep: boolean
}

const checker = 'an older disk is not shared'

export class Snapshots {
  readonly #workload: HistoryView
  readonly #snapshotsByPeer = new Map<Peer, Snapshot[]>()
  /** For each machine whose folder's disk was rolled back, the outdated entries that it must not report as edits. */
  readonly #outdatedEntries = new Map<Peer, ReadonlyMap<string, PathContent>>()
  /** Machines that have been rolled back. */
  readonly #rolledBack = new Set<Peer>()

  constructor(workload: HistoryView) {
    this.#workload = workload
  }

  /** Takes a snapshot. For a running machine, it has the data that a power cut would leave. */
  take(peer: Peer): void {
    const { stage, machines, kept } = this.#workload
    this.#workload.observe(stage.cluster.running())

    const { disk } = machines.get(peer.name)
    const folder = this.#workload.folderAt(peer)
    const snapshot: Snapshot = {
      restoreHome: peer.disk.snapshot(),
      restoreFiles: disk.snapshot(),
      atMs: stage.cluster.time.nowMs,
      kept: kept.get(peer.name) ?? new Set(),
      wasInStep: false,
    }
    stage.history.event(`a snapshot of ${peer.name} is taken`)
    this.#snapshotsByPeer.set(peer, [...(this.#snapshotsByPeer.get(peer) ?? []), snapshot])

    if (!folder || folder.state.done !== folder.state.root) return
    differencesOf(folder, disk).then((differences) => {
      snapshot.wasInStep = differences.length === 0
    }, mayFailUnderFaults)
  }

  /**
   * Kills the program, restores `part` from a random snapshot, and restarts the program. In half of the cases the
   * machine is also cut off for a while. `work` runs about 1 s later, unless the users have stopped working.
   */
  rollBack(peer: Peer, part: Part, faults: Faults<PeerProgram>, work: () => void): void {
    const { stage, machines } = this.#workload
    const { cluster, random, history, users } = stage
    const snapshot = this.#chooseSnapshot(peer)

    this.#workload.observe(cluster.running())
    const { disk } = machines.get(peer.name)
    const treeBefore = disk.tree
    history.event(`${peer.name} (${part}) is rolled back to its snapshot from ${(snapshot.atMs / 1000).toFixed(3)} s`)
    cluster.crash(peer, { power: false })
    users.abandon(peer)

    this.#outdatedEntries.delete(peer)
    if (part !== 'home') snapshot.restoreFiles()
    if (part !== 'files') this.#restoreHome(peer, snapshot)

    // Check outdated entries only in the simplest case: a first rollback, of the files alone, to a synced state.
    const isSimpleCase = snapshot.wasInStep && !this.#rolledBack.has(peer) && this.#hasRightClock(peer)
    if (part === 'files' && isSimpleCase) this.#outdatedEntries.set(peer, changedEntries(treeBefore, disk.tree))

    this.#rolledBack.add(peer)
    if (random.unit() < 0.5) {
      cluster.partition([peer])
      cluster.time.schedule(3_000 + 12_000 * random.unit(), () => cluster.fabric.heal())
    }
    faults.start(peer)
    cluster.time.schedule(500 + 1_000 * random.unit(), () => {
      if (users.isWorking) work()
    })
  }

  /** Picks a random snapshot of a machine, and discards those that were taken after it. */
  #chooseSnapshot(peer: Peer): Snapshot {
    const snapshots = this.#snapshotsByPeer.get(peer)!
    const chosen = pick(this.#workload.stage.random, snapshots)
    snapshots.splice(snapshots.indexOf(chosen) + 1)
    return chosen
  }

  /** Restores the home directory, and tells the checkers which versions and words no machine has any more. */
  #restoreHome(peer: Peer, snapshot: Snapshot): void {
    const { record, name, kept } = this.#workload
    snapshot.restoreHome()
    kept.set(peer.name, snapshot.kept)

    const remains = (version: SharedVersion | string): boolean => kept.values().some((set) => set.has(version))
    record.rolledBack(remains)
    name.rolledBack(remains)
  }

  /** True until the program has scanned a rolled-back disk. The user makes no edits there before that. */
  awaitsScan(peer: Peer): boolean {
    this.#endCheckIfScanned(peer)
    return this.#outdatedEntries.has(peer)
  }

  /** Once a rolled-back disk has been scanned, counts its outdated entries as checked, and forgets them. */
  #endCheckIfScanned(peer: Peer): void {
    const status = this.#workload.folderAt(peer)?.disk.status()
    const isScanned = status?.scannedAtMs !== undefined && status.state !== 'scanning'
    const outdated = this.#outdatedEntries.get(peer)
    if (outdated && isScanned) {
      this.#workload.stage.judged.add(checker, outdated.size)
      this.#outdatedEntries.delete(peer)
    }
  }

  /** Checks that an edit which the program has reported is not an outdated entry of its rolled-back disk. */
  reported(peer: Peer, { path, now }: Edit): void {
    const outdated = this.#outdatedEntries.get(peer)
    if (!outdated?.has(path) || !this.#hasRightClock(peer)) return

    if (outdated.get(path) === contentOf(now)) {
      this.#workload.stage.judged.check(checker, false, `${peer.name} has shared ${path} from its rolled-back disk`)
    }
  }

  /** Checks that there is a reason for the held files on which the user is about to decide. */
  deciding(peer: Peer, { reasons }: Held): void {
    const areAllSuspect = reasons.every(({ reason }) => reason === 'suspect')
    const isExpected = areAllSuspect || this.#rolledBack.has(peer) || !this.#hasRightClock(peer)
    this.#workload.stage.judged.check('files are held for a reason', isExpected, `${peer.name} has held files`)
    this.#endCheckIfScanned(peer)
  }

  #hasRightClock(peer: Peer): boolean {
    return !this.#workload.stage.cluster.skewed.has(peer)
  }
}

function contentOf(item: Edit['now']): PathContent {
  if (!item) return undefined
  return item.type === 'folder' ? null : `${item.cid}`
}

/** The paths at which two trees differ, each with its entry in `after`. */
function changedEntries(before: UserDisk['tree'], after: UserDisk['tree']): Map<string, PathContent> {
  const paths = [...before.keys(), ...after.keys()]
  const changed = paths.filter((path) => before.get(path) !== after.get(path))
  return new Map(changed.map((path) => [path, after.get(path)]))
}

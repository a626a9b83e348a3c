// Checks the rights workload after the faults have ended: the ledgers agree, the readers have one state with every
// writer's changes, edits made without write access are still on their authors' disks, and the copies that the status
// reports exist. A ledger is a machine's copy of the signed history of roles, readers and folder keys.
import type { CID } from 'multiformats/cid'
import type { FolderInfo } from '../../../api/folders.ts'
import { includes } from '../../../folders/map/join.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { Judged } from '../judged.ts'
import { copiesClaimOf } from '../peer/copies-claim.ts'
import { Dags, type FileEntry } from '../peer/dags.ts'
import { hasDirectory } from '../peer/machines.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import { CopyChecks, copyCheckers, weakestBlock } from './copy-checks.ts'
import { privateFolder, type RightsWorkload } from './workload.ts'

const checkers = {
  ledgers: 'all ledgers agree',
  admin: 'there is an admin',
  same: 'all readers have the same state',
  written: 'directories follow the state',
  inStep: 'readers report that they are in step',
  readable: 'readers can read every version',
  kept: 'no write of a writer is lost',
  stays: 'rejected edits stay on their disk',
  ...copyCheckers,
} as const

// A `Peer` is a simulated machine, and its field `peer` is its PeerId. `programOf` gives the program that runs on it,
// whose field `peer` is the public API.
const apiOf = (peer: Peer) => programOf(peer).peer
const ledgerOf = (peer: Peer) => programOf(peer).components.ledger
const folderAt = (peer: Peer): OpenFolder | undefined => programOf(peer).folderOf(privateFolder)

/** True if, according to the ledger of `other`, both machines have a role in the cluster. */
function isAdmittedBy(machine: Peer, other: Peer): boolean {
  if (other === machine) return false

  const ledger = ledgerOf(other)
  return ledger.roleOf(other.peer) !== undefined && ledger.roleOf(machine.peer) !== undefined
}

export class RightsEnding {
  readonly #judged: Judged
  readonly #deps: Stage & Pick<RightsWorkload, 'machines' | 'witness'>
  readonly #dags: Dags

  constructor({ stage, machines, witness }: RightsWorkload, judged: Judged) {
    this.#deps = { ...stage, machines, witness }
    this.#judged = judged
    this.#dags = new Dags((cid) => witness.disks.get(cid)?.bytes)
    for (const checker of Object.values(checkers)) judged.add(checker, 0)
  }

  async judge(): Promise<void> {
    this.#deps.witness.observe()
    this.#checkRejectedEdits()
    const members = this.#checkLedgers()
    if (members) await this.#checkFolder(members)
  }

  #check(checker: keyof typeof checkers, isSatisfied: boolean, sentence: () => string): boolean {
    return this.#judged.check(checkers[checker], isSatisfied, sentence)
  }

  /**
   * Checks that the admitted machines have the same ledger and include an admin. Returns those machines, or undefined
   * if their ledgers differ. A machine that all others have forgotten is left out, since it may never learn that it was
   * forgotten.
   */
  #checkLedgers(): Peer[] | undefined {
    const { peers } = this.#deps.cluster
    const members = peers.filter((peer) => peers.some((other) => isAdmittedBy(peer, other)))

    const sentence = (): string => peers.map((peer) => `${peer.name}: ${this.#viewOf(peer)}`).join('; ')
    const views = new Set(members.map((peer) => this.#viewOf(peer)))
    if (!this.#check('ledgers', views.size === 1, sentence)) return undefined

    const hasAdmin = members.some((peer) => ledgerOf(peer).roleOf(peer.peer) === 'admin')
    this.#check('admin', hasAdmin, sentence)
    return members
  }

  /** The heads of a machine's ledger, and the rights that it gives every machine. */
  #viewOf(peer: Peer): string {
    const ledger = ledgerOf(peer)
    const heads = ledger.heads().map((id) => id.slice(0, 6))
    const { peers } = this.#deps.cluster
    const rights = peers.map((other) => `${ledger.standingOf(other.peer)}/${programOf(peer).levelOf(other.peer)}`)
    return `${heads} ${rights}`
  }

  #checkRejectedEdits(): void {
    const { witness, machines } = this.#deps
    for (const { name, author, block, isRejected, isOnDisk, isReplaced } of witness.writes) {
      if (!isRejected || !isOnDisk || isReplaced) continue
      const isThere = [...machines.get(author.name).disk.tree.values()].includes(block.cid.toString())
      this.#check('stays', isThere, () => `${name} is gone from the disk of ${author.name}`)
    }
  }

  async #checkFolder(members: readonly Peer[]): Promise<void> {
    const readers = members.filter((peer) => programOf(peer).levelOf() !== 'none' && !this.#keepsRejected(peer))
    const writers = readers.filter((peer) => programOf(peer).levelOf() === 'write')
    // An admin can forget the last writer, or make it a storage machine.
    if (writers.length === 0) return

    if (!this.#checkSameState(readers)) return

    const { cid: root, state } = folderAt(writers[0]!)!.state
    const files = await this.#dags.filesOf(state.top)
    this.#checkWrites(writers, files)
    for (const peer of readers) this.#checkDirectory(peer, files)
    await Promise.all(readers.map((peer) => this.#checkVersions(peer, files)))

    const copyChecks = root && this.#copyChecksOf(members, root)
    const readersWithChanges = readers.filter((peer) => folderAt(peer)!.disk.status().localChanges?.length)

    for (const peer of readers) {
      const [status] = await Array.fromAsync(apiOf(peer).folders.status(privateFolder.name))
      this.#checkInStep(peer, status!, readersWithChanges)
      if (!copyChecks) continue

      const replication = status!.replication!
      copyChecks.checkCount(peer, replication)
      copyChecks.checkVerdict(peer, copiesClaimOf(await apiOf(peer).status()))
      copyChecks.checkReplicated(peer, replication)
    }
  }

  #copyChecksOf(members: readonly Peer[], root: CID): CopyChecks | undefined {
    const weakest = weakestBlock(this.#deps.witness.disks, members, this.#dags.blocksOf(root))
    // A lean machine cannot hold a copy, since it keeps the folder only as files.
    const possibleHolders = members.filter((peer) => folderAt(peer)?.state.roots.keeps !== 'files')
    return weakest && new CopyChecks(this.#judged, weakest, possibleHolders.length)
  }

  #checkSameState(readers: readonly Peer[]): boolean {
    const rootOf = (peer: Peer): string => folderAt(peer)?.state.root.slice(-8) ?? 'not open'
    const isSame = new Set(readers.map(rootOf)).size === 1 && folderAt(readers[0]!) !== undefined
    const roots = (): string =>
      readers.map((peer) => `${peer.name} (${programOf(peer).levelOf()}): ${rootOf(peer)}`).join(', ')
    return this.#check('same', isSame, roots)
  }

  /** Checks that a reader reports its folder as in step, or as behind only because of users' local changes. */
  #checkInStep(peer: Peer, { state, why, behind }: FolderInfo, readersWithChanges: readonly Peer[]): void {
    // A read-only machine reports the files that its user has changed as missing. That is not a sync failure, so do not
    // count such a machine as late.
    const hasChanges = (id: string): boolean => readersWithChanges.some((reader) => reader.peer === id)
    const lateMachines = behind.filter(({ peerId, files: missingFiles }) => {
      // An entry without an ID is about the reporting machine itself.
      const isDueToUser = Boolean(missingFiles) && hasChanges(peerId ?? peer.peer)
      return !isDueToUser
    })
    const reasons = [why, ...lateMachines.map(({ machine, why }) => `${machine}: ${why}`)].filter(Boolean).join('; ')

    const isBehindOnlyDueToUsers = behind.length > 0 && !why && lateMachines.length === 0
    const isInStep = state === 'in step' || state === 'conflicts' || isBehindOnlyDueToUsers
    this.#check('inStep', isInStep, () => `${peer.name} reports '${state}': ${reasons}`)
  }

  /**
   * True if the machine is read-only, has no directory, and its state is the shared state plus its own rejected writes.
   * Such a machine is not expected to have the same state as the other readers.
   */
  #keepsRejected(peer: Peer): boolean {
    const { cluster, machines } = this.#deps
    const ownState = folderAt(peer)?.state.state
    if (!ownState || programOf(peer).levelOf() !== 'read') return false
    if (hasDirectory(machines.get(peer.name).role)) return false

    const writer = cluster.peers.find((other) => programOf(peer).levelOf(other.peer) === 'write')
    const sharedState = writer && folderAt(writer)?.state.state

    if (!sharedState || !includes(ownState, sharedState)) return false

    // A version vector counts edits by writer ID, and a writer ID starts with its machine's name.
    const ownCounts = [...ownState.vector].filter(([writerId]) => writerId.startsWith(`${peer.name}~`))
    return ownCounts.some(([writerId, count]) => count > (sharedState.vector.get(writerId) ?? 0))
  }

  /** Checks that the folder has every acknowledged write of a machine that still has write access. */
  #checkWrites(writers: readonly Peer[], files: readonly FileEntry[]): void {
    const { witness, machines } = this.#deps
    for (const write of witness.writes) {
      const { name, text, author, block } = write
      if (!write.isAcknowledged) continue

      // The user may have overwritten or deleted a file before a scan saw it. The disk then drops its content from
      // `owed`, the contents that the folder must keep.
      const wasNeverScanned = write.isOnDisk && !machines.get(author.name).disk.owed.has(text)
      if (wasNeverScanned || write.mayBePurged || !writers.includes(author)) continue

      // A replaced write may be lost if its author became read-only after making it. When a read-only machine's changes
      // are rejected, its current files survive, but their earlier versions do not.
      const authorBecameReadOnly = write.wasInterrupted
      if (write.isReplaced && authorBecameReadOnly) continue

      const isKept = files.some(({ cid }) => cid.equals(block.cid))
      this.#check('kept', isKept, () => `${name}, written by ${author.name}, is not in the folder`)
    }
  }

  /** Checks that the directory has all current files. Skips a read-only machine that keeps local changes to them. */
  #checkDirectory(peer: Peer, files: readonly FileEntry[]): void {
    const { role, disk } = this.#deps.machines.get(peer.name)
    if (!hasDirectory(role)) return
    const { localChanges } = folderAt(peer)!.disk.status()
    if (localChanges?.some(({ change }) => change !== 'added')) return

    const present = new Set(disk.tree.values())
    for (const { path, cid, isCurrent } of files) {
      if (isCurrent) this.#check('written', present.has(cid.toString()), () => `${peer.name} lacks ${path}`)
    }
  }

  async #checkVersions(peer: Peer, files: readonly FileEntry[]): Promise<void> {
    if (files.length === 0) return
    const failure = await programOf(peer).readAll(privateFolder, files)
    this.#check('readable', failure === undefined, () => `${peer.name}: ${failure}`)
  }
}

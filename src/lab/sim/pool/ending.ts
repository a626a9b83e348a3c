// Checks a settled cluster against its disks: nothing is lost without a fault, surviving content has its copies, the
// status reports exactly the lost content, removed content is deleted, and no member exceeds its capacity. By now, all
// damage must have been detected.
//
// A lean machine keeps a folder only as files, without a second copy in its store. The `ledger` knows which disks hold
// a block and which faults have hit it. `claims` remembers how many copies each status has promised.
import type { CID } from 'multiformats/cid'
import type { PinInfo, Replication } from '../../../api/pins.ts'
import { keyOfBlock } from '../../../core/block.ts'
import { machineOf } from '../../../folders/map/entries.ts'
import { includes } from '../../../folders/map/join.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { Judged } from '../judged.ts'
import type { FileEntry } from '../peer/dags.ts'
import { groupBytes, type Peer, programOf } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import { pick } from '../random.ts'
import { BlockChecks, checkers } from './block-checks.ts'
import { ownerOf } from './claims.ts'
import { StoreChecks } from './store-checks.ts'
import { type Pinned, type PoolWorkload, poolFolder } from './workload.ts'

/** The name under which the report counts the cases of `checkers.lost` in which content really was lost. */
const realLossCounter = `${checkers.lost}, when something is`

/** The most space that one group takes: its blocks, and a quarter more for its manifest. */
const groupWithManifestBytes = 1.25 * groupBytes

const folderAt = (peer: Peer): OpenFolder | undefined => programOf(peer).folderOf(poolFolder)

export class PoolEnding {
  readonly #judged: Judged
  readonly #deps: Stage & Pick<PoolWorkload, 'machines' | 'dags' | 'claims'> & { workload: PoolWorkload }
  readonly #members: Peer[]
  readonly #blocks: BlockChecks
  /** The keys of the blocks that the folder needs. */
  readonly #folderBlockKeys = new Set<string>()
  /** By block key, the blocks that the folder or a pin needs. */
  readonly #neededBlocks = new Map<string, CID>()

  constructor(workload: PoolWorkload, judged: Judged) {
    const { stage, machines, dags, claims } = workload
    this.#deps = { ...stage, machines, dags, claims, workload }
    this.#judged = judged
    this.#members = stage.ledger.members()
    this.#blocks = new BlockChecks(workload, judged)
    for (const checker of Object.values(checkers)) judged.add(checker, 0)
  }

  /** Runs all checks. Also lists the surviving content in `workload.kept` and `workload.readable`, for later checks. */
  async judge(): Promise<void> {
    const { workload } = this.#deps
    workload.kept = []
    workload.readable = []

    // These checks also collect the blocks that are still needed.
    const folderCheck = this.#checkFolder()
    const pinChecks = workload.pinned.map((dag) => this.#checkPin(dag))
    const [isFolderKnown] = await Promise.all([folderCheck, ...pinChecks])

    // The stores can be checked only if all needed blocks are known. A run with `shape.pins` has no folder.
    if (isFolderKnown || this.#deps.shape.pins) {
      const needed = { blocks: this.#neededBlocks, folderKeys: this.#folderBlockKeys }
      new StoreChecks(workload, this.#judged, { members: this.#members, needed }).run()
    }
  }

  #check(checker: keyof typeof checkers, isSatisfied: boolean, sentence: () => string): void {
    this.#judged.check(checkers[checker], isSatisfied, sentence)
  }

  /** Returns true if all users have the same state of the folder, so that its needed blocks are known. */
  async #checkFolder(): Promise<boolean> {
    const { machines, claims, dags, workload } = this.#deps
    const users = this.#members.filter(({ name }) => machines.get(name).role !== 'holder')
    const folders = users.map(folderAt)
    const isSame = this.#checkSameState(users, folders)
    const { cid: root, state } = folders[0]?.state ?? {}
    if (!isSame || !root || !state) return false

    const blocks = dags.blocksOf(root)
    const files = await dags.filesOf(state.top)
    for (const cid of blocks) {
      this.#folderBlockKeys.add(keyOfBlock(cid))
      this.#neededBlocks.set(keyOfBlock(cid), cid)
    }

    // The final state must include every state that had proven copies.
    for (const [name, cid] of claims.states) {
      const earlier = dags.stateAt(cid)
      if (earlier && !includes(state, earlier)) this.#blocks.checkLoss(name, cid, { what: 'a state', wasStored: true })
    }

    const lostFiles: FileEntry[] = []
    for (const file of files) {
      if (!this.#checkFileSurvived(file)) lostFiles.push(file)
    }

    const readable = files.filter((file) => file.isCurrent && !lostFiles.includes(file))
    workload.readable.push(...readable.map(({ cid }) => cid))

    const areCurrentFilesIntact = !lostFiles.some(({ isCurrent }) => isCurrent)
    if (areCurrentFilesIntact) {
      for (const [at, folder] of folders.entries()) this.#checkDirectory(users[at]!, folder!)
    }

    const statuses = await Promise.all(users.map((peer, at) => claims.ofFolder(peer, folders[at]!)))
    const isSafe = this.#checkFolderCopies(blocks, statuses[0]!.wanted)
    for (const [at, status] of statuses.entries()) this.#checkStatus(users[at]!, status, { lostFiles, isSafe })
    return true
  }

  /** `folders` has the folder of each user, in the same order. */
  #checkSameState(users: readonly Peer[], folders: readonly (OpenFolder | undefined)[]): boolean {
    const roots = folders.map((folder) => folder?.state.root ?? 'not open')
    const isSame = new Set(roots).size <= 1 && !folders.includes(undefined)
    this.#check('same', isSame, () => users.map(({ name }, at) => `${name}: ${roots[at]!.slice(-8)}`).join(', '))
    return isSame
  }

  /**
   * Like `checkSurvived`, for a file. Its content may never have been in any store if its writer was lean, or
   * copied or moved it without reading it.
   */
  #checkFileSurvived(file: FileEntry): boolean {
    const { machines, dags, workload } = this.#deps
    const writer = machineOf(file.dot)
    const isBlind = file.isCopy || workload.movedBlindly.has(`${writer} ${file.path}`)
    const wasStored = !isBlind && !machines.get(writer).wasLean
    return this.#blocks.checkSurvived(ownerOf(file), dags.blocksOf(file.cid), { what: file.path, wasStored })
  }

  /** Returns true if the folder must be reported as safe: no block is lost, and enough members can keep it. */
  #checkFolderCopies(blocks: readonly CID[], wanted: number): boolean {
    const { ledger } = this.#deps
    const keeps = (peer: Peer) => folderAt(peer)?.state.roots.keeps
    const wholeKeepers = this.#members.filter((peer) => keeps(peer) === 'all' && !programOf(peer).isLeaving)
    const membersWithRoom = this.#members.filter((peer) => keeps(peer) !== 'files' && this.#hasRoom(peer))
    const able = [...wholeKeepers, ...membersWithRoom]

    this.#blocks.checkCopies('the folder', blocks, { wanted, able })
    // A machine that keeps the whole folder must have every block, however many copies there are elsewhere.
    this.#blocks.checkCopies('the folder', blocks, { wanted: this.#members.length, able: wholeKeepers })

    const isComplete = blocks.every((cid) => ledger.holdersOf(cid).length > 0)
    return isComplete && new Set(able).size >= wanted
  }

  #checkDirectory({ name }: Peer, { options, state, disk }: OpenFolder): void {
    if (options.path === undefined) return
    const { why, missing } = disk.status()
    const sentence = () =>
      `${name} has not applied the folder's state to its directory, which lacks ${missing.files} files: ${why ?? missing.why}`
    this.#check('written', state.done === state.root, sentence)
  }

  #checkStatus(
    { name }: Peer,
    status: Replication,
    { lostFiles, isSafe }: { lostFiles: FileEntry[]; isSafe: boolean },
  ): void {
    const { state, copies, why = '', lost } = status
    if (isSafe) {
      this.#check('copies', state === 'safe', () => `${name} reports '${state}' with ${copies} copies: ${why}`)
    }

    // Do not expect content to be reported as lost while a lean machine can serve it from its user's file. That happens
    // when no store has room for it.
    const isServed = ({ cid }: FileEntry) => this.#members.some(({ run }) => run!.program!.store.readable.has(cid))
    const unserved = lostFiles.filter((file) => !isServed(file))
    const current = unserved.filter(({ isCurrent }) => isCurrent)
    const pastCount = unserved.length - current.length

    const expected = `[${current.map(({ path }) => path).sort()}] and ${pastCount} versions`
    const reported = `[${lost?.paths ?? []}] and ${lost?.versions ?? 0} versions`
    const names = lostFiles.map(({ cid }) => this.#deps.dags.nameOf(cid))
    const sentence = () => `${name} reports ${reported} as lost ('${state}'); expected ${expected}: ${names}`
    this.#check('lost', reported === expected, sentence)
    this.#judged.add(realLossCounter, Number(unserved.length > 0))
  }

  async #checkPin(dag: Pinned): Promise<void> {
    const { claims, random, workload } = this.#deps
    const peer = pick(random, this.#members)
    const info = await claims.ofPin(peer, dag)

    const cids = dag.blocks.map(({ cid }) => cid)
    const mayExpire = dag.requests.some(({ expires }) => expires)
    if (mayExpire) claims.withdraw(dag)

    // The cluster must have the content only if a request to pin it has succeeded, and nothing may have ended the pin.
    const wasPinned = dag.requests.some(({ isDone }) => isDone)
    const mayHaveEnded = dag.removals.length > 0 || mayExpire
    const wasStored = wasPinned && !mayHaveEnded
    if (!info) {
      if (wasStored) this.#blocks.checkLoss(dag.name, dag.root, { what: `the pin ${dag.name}`, wasStored })
      return
    }

    workload.kept.push({ dag, wanted: info.copies })
    for (const cid of cids) this.#neededBlocks.set(keyOfBlock(cid), cid)
    const exists = this.#blocks.checkSurvived(dag.name, cids, { what: dag.name, wasStored })

    const losses = await programOf(peer).components.pins.losses(dag.root)
    const absent = (await losses?.absent(cids)) ?? []
    this.#checkReportedLosses(peer, dag, absent)
    this.#judged.add(realLossCounter, Number(!exists))

    if (!exists) return

    workload.readable.push(dag.root)
    this.#checkPinCopies(dag, info)
  }

  /** Checks that the blocks that `peer` reports as absent are exactly those that no member has. */
  #checkReportedLosses(peer: Peer, dag: Pinned, absent: readonly CID[]): void {
    const cids = dag.blocks.map(({ cid }) => cid)
    const lostCids = cids.filter((cid) => this.#deps.ledger.holdersOf(cid).length === 0)
    const sentence = () =>
      `${peer.name} reports ${absent.length} lost blocks of ${dag.name}; actually lost: ${lostCids.length}`
    this.#check('lost', absent.join() === lostCids.join(), sentence)
  }

  /** Checks that an intact pin has its copies, and is reported as held if enough members can take it. */
  #checkPinCopies(dag: Pinned, info: PinInfo): void {
    const cids = dag.blocks.map(({ cid }) => cid)
    const able = this.#members.filter(
      (member) => this.#hasRoom(member, dag.sizeBytes) && !dag.offloaders.has(member.name),
    )
    this.#blocks.checkCopies(dag.name, cids, { wanted: info.copies, able })

    if (able.length >= info.copies) {
      const sentence = () => `${dag.name} is '${info.state}' with ${info.held} copies: ${info.why}`
      this.#check('copies', info.state === 'held', sentence)
    }
  }

  /**
   * Whether a member has space for any group with its manifest, or for an ungrouped pin. A member that cannot finish
   * leaving a full cluster takes no new copies.
   */
  #hasRoom({ capacity, run }: Peer, pinBytes = 0): boolean {
    const { isLeaving, components } = run!.program!
    if (isLeaving) return false

    const freeBytes = capacity - components.pins.summary().heldBytes
    const neededBytes = this.#deps.shape.pins ? pinBytes : groupWithManifestBytes
    return freeBytes >= neededBytes
  }
}

// Checks a settled cluster against its disks: nothing is lost without a fault, surviving content has its copies, the
// status reports exactly the lost content, removed content is deleted, and no member exceeds its capacity. By now, all
// damage must have been detected.
//
// A lean machine keeps a folder only as files, without a second copy in its store. The `ledger` knows which disks hold
// a block and which faults have hit it. `claims` remembers how many copies each status has promised.
import { CID } from 'multiformats/cid'
import type { PinInfo, Replication } from '../../../api/pins.ts'
import { groupPrefix, pinSetPrefix, prefixOfSet } from '../../../content/pins/pin.ts'
import { type Block, codecs, keyOfBlock } from '../../../core/block.ts'
import { machineOf } from '../../../folders/map/entries.ts'
import { includes } from '../../../folders/map/join.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { Judged } from '../judged.ts'
import type { FileEntry } from '../peer/dags.ts'
import { groupBytes, type Peer, programOf } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import { pick } from '../random.ts'
import { ownerOf } from './claims.ts'
import { type Pinned, type PoolWorkload, poolFolder } from './workload.ts'

const checkers = {
  same: 'all have the same state',
  written: 'directories follow the state',
  kept: 'nothing is lost without a fault',
  safe: 'what was safe survives fewer faults than it had copies',
  copies: 'what exists gets its copies',
  lost: 'status names what is gone',
  removed: 'removed content leaves all stores',
  capacity: 'capacity is respected',
} as const

/** The name under which the report counts the cases of `checkers.lost` in which content really was lost. */
const realLossCounter = `${checkers.lost}, when something is`

/** The most space that one group takes: its blocks, and a quarter more for its manifest. */
const groupWithManifestBytes = 1.25 * groupBytes

const folderAt = (peer: Peer): OpenFolder | undefined => programOf(peer).folderOf(poolFolder)

export class PoolEnding {
  readonly #judged: Judged
  readonly #deps: Stage & Pick<PoolWorkload, 'machines' | 'dags' | 'claims'> & { workload: PoolWorkload }
  readonly #members: Peer[]
  /** The keys of the blocks that the folder needs. */
  readonly #folderBlockKeys = new Set<string>()
  /** By block key, the blocks that the folder or a pin needs. */
  readonly #neededBlocks = new Map<string, CID>()

  constructor(workload: PoolWorkload, judged: Judged) {
    const { stage, machines, dags, claims } = workload
    this.#deps = { ...stage, machines, dags, claims, workload }
    this.#judged = judged
    this.#members = stage.ledger.members()
    for (const checker of Object.values(checkers)) judged.add(checker, 0)
  }

  /** Runs all checks. Also lists the surviving content in `workload.kept` and `workload.readable`, for later checks. */
  async judge(): Promise<void> {
    const { workload } = this.#deps
    workload.kept = []
    workload.readable = []

    const [isFolderKnown] = await Promise.all([
      this.#checkFolder(),
      ...workload.pinned.map((dag) => this.#checkPin(dag)),
    ])

    // The stores can be checked only if all needed blocks are known. A run with `shape.pins` has no folder.
    if (isFolderKnown || this.#deps.shape.pins) this.#checkStores()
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

    for (const [name, cid] of claims.states) {
      const earlier = dags.stateAt(cid)
      if (earlier && !includes(state, earlier)) this.#checkLoss(name, cid, { what: 'a state', wasStored: true })
    }

    const lostFiles = files.filter((file) => !this.#checkFileSurvived(file))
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
   * Like `#checkSurvived`, for a file. Its content may never have been in any store if its writer was lean, or
   * copied or moved it without reading it.
   */
  #checkFileSurvived(file: FileEntry): boolean {
    const { machines, dags, workload } = this.#deps
    const writer = machineOf(file.dot)
    const isBlind = file.isCopy || workload.movedBlindly.has(`${writer} ${file.path}`)
    const wasStored = !isBlind && !machines.get(writer).wasLean
    return this.#checkSurvived(ownerOf(file), dags.blocksOf(file.cid), { what: file.path, wasStored })
  }

  /** Returns true if the folder must be reported as safe: no block is lost, and enough members can keep it. */
  #checkFolderCopies(blocks: readonly CID[], wanted: number): boolean {
    const { ledger } = this.#deps
    const keeps = (peer: Peer) => folderAt(peer)?.state.roots.keeps
    const wholeKeepers = this.#members.filter((peer) => keeps(peer) === 'all' && !peer.run!.program!.isLeaving)
    const membersWithRoom = this.#members.filter((peer) => keeps(peer) !== 'files' && this.#hasRoom(peer))
    const able = [...wholeKeepers, ...membersWithRoom]

    this.#checkCopies('the folder', blocks, { wanted, able })
    // A machine that keeps the whole folder must have every block, however many copies there are elsewhere.
    this.#checkCopies('the folder', blocks, { wanted: this.#members.length, able: wholeKeepers })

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
      if (wasStored) this.#checkLoss(dag.name, dag.root, { what: `the pin ${dag.name}`, wasStored })
      return
    }

    workload.kept.push({ dag, wanted: info.copies })
    for (const cid of cids) this.#neededBlocks.set(keyOfBlock(cid), cid)
    const exists = this.#checkSurvived(dag.name, cids, { what: dag.name, wasStored })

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
    this.#checkCopies(dag.name, cids, { wanted: info.copies, able })

    if (able.length >= info.copies) {
      const sentence = () => `${dag.name} is '${info.state}' with ${info.held} copies: ${info.why}`
      this.#check('copies', info.state === 'held', sentence)
    }
  }

  /**
   * True if all blocks exist; otherwise checks each loss. `owner` is the pin or write that needs them, and `wasStored`
   * is true if some store has certainly had them.
   */
  #checkSurvived(owner: string, cids: readonly CID[], how: { what: string; wasStored: boolean }): boolean {
    const { ledger, claims } = this.#deps
    const lostCids = cids.filter((cid) => ledger.holdersOf(cid).length === 0)
    for (const cid of lostCids) this.#checkLoss(owner, cid, how)

    const survivingCids = cids.filter((cid) => !lostCids.includes(cid))
    this.#judged.add(checkers.kept, how.wasStored ? survivingCids.length : 0)
    const survivors = survivingCids.filter((cid) => claims.promised(owner, cid) && ledger.count(cid) > 0)
    this.#judged.add(checkers.safe, survivors.length)
    return lostCids.length === 0
  }

  /** Checks that faults explain the loss of a block, and that it survived as many of them as a status had promised. */
  #checkLoss(owner: string, cid: CID, { what, wasStored }: { what: string; wasStored: boolean }): void {
    const { ledger, claims, dags } = this.#deps
    const promised = claims.promised(owner, cid)
    const lost = `${what} (${owner}) has lost ${dags.nameOf(cid)}`

    if (wasStored || promised) {
      this.#check('kept', ledger.count(cid, 'destroyed') > 0, () => `${lost}, although no fault destroyed a copy`)
    }

    if (promised) {
      const sentence = () => `${lost} after ${ledger.count(cid)} of ${promised.losses} losses; ${promised.claim}`
      this.#check('safe', ledger.count(cid) >= promised.losses, sentence)
    }
  }

  /** Checks that each surviving block has `wanted` copies, or is on all members that are able to take it. */
  #checkCopies(what: string, cids: readonly CID[], { wanted, able }: { wanted: number; able: Peer[] }): void {
    const { ledger, dags } = this.#deps
    for (const cid of cids) {
      const holders = ledger.holdersOf(cid)
      if (holders.length === 0) continue

      const lacking = new Set(able).difference(new Set(holders))
      const sentence = () => `${dags.nameOf(cid)} of ${what} is on ${namesOf(holders)}, and not on ${namesOf(lacking)}`
      this.#check('copies', holders.length >= wanted || lacking.size === 0, sentence)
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

  /**
   * A machine that missed a removal keeps the content as an "orphan" until an admin decides. This releases the orphans
   * that contain `removed`, or restores them if that fails, so that the next check passes.
   */
  #settleOrphans(holder: Peer, removed: CID): void {
    const { components, store, peer } = programOf(holder)
    for (const { id, cid } of components.pins.orphansHere()) {
      const roots = store.pins.names(prefixOfSet(id)).map((name) => store.pins.kept(name)!)
      if (cid) roots.push(CID.parse(cid))
      const hasRemoved = this.#deps.dags.blocksOf(...roots).some((block) => block.equals(removed))
      if (!hasRemoved) continue

      const ruling = peer.pinOrphans({ release: id }).catch(() => peer.pinOrphans({ restore: id }))
      void this.#deps.users.run(holder, `releases or restores the orphan ${id}`, () => ruling)
    }
  }

  #checkStores(): void {
    const { workload, ledger, dags } = this.#deps
    const all = [...workload.texts.map(({ block }) => block), ...workload.pinned.flatMap(({ blocks }) => blocks)]
    const blocks = new Map(all.map((block) => [keyOfBlock(block.cid), block]))
    const exemptPeers = this.#losersOfInnerNodes()

    for (const [key, { cid }] of blocks) {
      if (this.#neededBlocks.has(key)) continue
      const holders = ledger.holdersOf(cid).filter((peer) => !exemptPeers.has(peer))
      this.#check('removed', holders.length === 0, () => `${dags.nameOf(cid)} is still on ${namesOf(holders)}`)
      for (const peer of holders) this.#settleOrphans(peer, cid)
    }

    for (const peer of this.#members) {
      if (!exemptPeers.has(peer)) this.#checkCapacity(peer, blocks)
    }
  }

  /**
   * A store that has permanently lost an inner node cannot tell which blocks it linked to, so it keeps all blocks that
   * it had at that time.
   */
  #losersOfInnerNodes(): Set<Peer> {
    const { ledger, dags } = this.#deps
    const manifests = this.#members.flatMap((peer) => {
      const { pins } = programOf(peer).store
      // Look under both kinds of root. Holders keep a group's manifest. The group's creator also keeps it, under
      // `manifest/`, until the holders have proven their copies.
      const names = ['', 'manifest/'].flatMap((kind) => pins.names(kind + groupPrefix + pinSetPrefix))
      return names.flatMap((name) => dags.blocksOf(pins.kept(name)!))
    })

    const needed = [...this.#neededBlocks.values(), ...manifests]
    const lostNodes = needed.filter((cid) => cid.code !== codecs.raw && ledger.holdersOf(cid).length === 0)
    return new Set(lostNodes.flatMap((cid) => ledger.losersOf(cid)))
  }

  /** `blocks`: by key, all content that the users have added. */
  #checkCapacity({ name, capacity, disk, run }: Peer, blocks: ReadonlyMap<string, Block>): void {
    const { added, role } = this.#deps.machines.get(name)
    // Do not count the folder's blocks against the capacity of a machine that keeps them for itself. Even a lean
    // machine keeps its directory's files, including any from before it became lean, until others have them.
    const hasFiles = role !== 'holder' && run!.program!.folderOf(poolFolder)?.state.roots.keeps !== 'nothing'
    const isOwn = (key: string): boolean => added.has(key) || (hasFiles && this.#folderBlockKeys.has(key))

    let allBytes = 0
    let heldBytes = 0
    for (const [key, { cid, bytes }] of blocks) {
      allBytes += bytes.byteLength
      if (!isOwn(key) && disk.blocks.holds(cid)) heldBytes += bytes.byteLength
    }

    // A machine that has room for all content passes trivially, so it does not count as a case.
    if (capacity < allBytes) {
      const sentence = () => `${name} holds ${heldBytes} bytes for others, but offers only ${capacity}`
      this.#check('capacity', heldBytes <= capacity, sentence)
    }
  }
}

function namesOf(peers: Iterable<Peer>): string {
  return Array.from(peers, ({ name }) => name).join(' ')
}

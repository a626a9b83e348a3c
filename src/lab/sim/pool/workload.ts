// Users of pins and of one folder. They write, rename, delete and purge, often with content that the folder has had
// before, so that deduplication races with compaction. They pin, offload, unpin and restore, and keep asking for the
// status. `claims` compares each status with the disks, and ending.ts checks the settled cluster.
//
// A machine's role says how it uses the folder; see `Role` in ../peer/program.ts.
// A run with `shape.pins` tests only pins: it has no folder and no large pins.

import type { CID } from 'multiformats/cid'
import { sentenceOf } from '../../../base/errors.ts'
import type { Random } from '../../../base/random.ts'
import { pinKey } from '../../../content/pins/pin.ts'
import { Block, codecs, keyOfBlock } from '../../../core/block.ts'
import { mayFailUnderFaults } from '../expected-failure.ts'
import type { Judged } from '../judged.ts'
import { Dags } from '../peer/dags.ts'
import { FolderMachines, hasDirectory, isLean } from '../peer/machines.ts'
import { type Peer, type PeerProgram, programOf, selected } from '../peer/program.ts'
import type { Shape, Stage } from '../peer/stage.ts'
import type { Workload } from '../peer/users.ts'
import type { Dag } from '../pins/content.ts'
import { ContentMaker, leafMostBytes } from '../pins/content.ts'
import { fork, pick } from '../random.ts'
import { Claims } from './claims.ts'

/** A user's call. If it failed, `endMs` stays infinite, since it may still take effect. */
interface Call {
  peer: Peer
  startMs: number
  endMs: number
  isDone: boolean
}

export interface Pinned extends Dag {
  /** Calls that pinned or restored the DAG. A restore has `copies: 0`. */
  requests: (Call & { copies: number; expires: boolean })[]
  /** `isInformed`: at the time of the removal, all members were running and agreed on the pin's record. */
  removals: (Call & { isInformed: boolean })[]
  /** Names of the machines that pinned it with `offload`. */
  offloaders: Set<string>
}

/** How a user pins a DAG. With `offload`, the user's machine keeps no copy. */
interface PinPlan {
  copies: number
  offload: boolean
  expiresMs: number | undefined
  isStreamed: boolean
}

interface Text {
  name: string
  text: string
  block: Block
}

export const poolFolder = { name: 'shared', root: '/shared' }
const paths = ['a', 'b', 'c', `${selected}/a`, `${selected}/b`, `${selected}/e/a`]
const largeLeavesMost = 36
const burstPins = 12
const askAfterMostMs = 4_000

export class PoolWorkload implements Workload {
  readonly stage: Stage
  readonly machines: FolderMachines
  readonly dags: Dags
  readonly claims: Claims
  readonly pinned: Pinned[] = []
  readonly texts: Text[] = []
  /** Targets of `folders.move`, as `machine path`. The machine may never have had their content. */
  readonly movedBlindly = new Set<string>()
  /** The pins that still exist. Set by ending.ts. */
  kept: { dag: Pinned; wanted: number }[] = []
  /** The roots of the current files and pins that still have all their blocks. Set by ending.ts. */
  readable: CID[] = []
  readonly #keepMs: number
  readonly #content: ContentMaker
  /** By path, the texts written since the path was last purged, and the text that was current at that purge. */
  readonly #textsByPath = new Map<string, Text[]>()
  /** The texts that the last purge may have removed. */
  #purgedTexts: Text[] = []

  constructor(stage: Stage, { roles, keepMs }: NonNullable<Shape['pool']>) {
    this.stage = stage
    this.machines = new FolderMachines(fork(stage.random), { folder: poolFolder, roles })
    this.dags = Dags.onDisks(stage.cluster.peers)
    this.claims = new Claims({ ...stage, dags: this.dags })
    this.#keepMs = keepMs
    this.#content = new ContentMaker(fork(stage.random))
  }

  async prepare(first: Peer): Promise<void> {
    if (this.stage.shape.pins) return
    await programOf(first).share(poolFolder, this.machines.get(first.name).role, this.#keepMs)
  }

  observe(members: readonly Peer[]): void {
    this.machines.open(members)
  }

  step(allAwake: readonly Peer[]): void {
    const { random, storage } = this.stage
    const awake = allAwake.filter((peer) => !storage.has(peer))
    if (awake.length === 0) return

    this.#act(pick(random, awake))

    const askedPeer = pick(random, awake)
    const isAboutPin = random.unit() < 0.5 && this.pinned.length > 0
    const dag = isAboutPin ? pick(random, this.pinned) : undefined
    this.#checkStatus(askedPeer, dag)
  }

  /** Starts one random action. A run with only pins has no edits, and reads and pins more instead. */
  #act(peer: Peer): void {
    const { random, ledger, users, shape } = this.stage
    const roll = random.unit()
    const hasOnlyPins = Boolean(shape.pins)
    const mayScrub = !shape.pins?.isUnread

    if (hasOnlyPins && roll < 0.4) this.#read(peer)
    else if (!hasOnlyPins && roll < 0.65) this.edit(peer)
    else if (roll < 0.85) this.#usePins(peer)
    else if (roll < 0.88) this.#changeRole(peer)
    else if (roll < 0.92 && mayScrub) void users.run(peer, 'verifies', (program) => ledger.scrub(peer, program))
    else void users.run(peer, 'collects', (program) => program.peer.gc())
  }

  async checkReadable(judged: Judged): Promise<void> {
    const { random, ledger } = this.stage
    const reads = this.readable.map(async (root) => {
      const peer = pick(random, ledger.members())
      const reading = programOf(peer).call((local, options) => Array.fromAsync(local.exportCar(`${root}`, options)))
      const failure = await reading.then(() => undefined, sentenceOf)

      const sentence = `${peer.name} cannot read ${this.dags.nameOf(root)}: ${failure}`
      judged.check('what exists can be read', !failure, sentence)
    })
    await Promise.all(reads)
  }

  /** Makes one random change to the folder, unless the machine is only a holder. */
  edit(peer: Peer): void {
    const { random } = this.stage
    const { role } = this.machines.get(peer.name)
    if (role === 'holder') return

    const usablePaths = paths.filter((path) => role !== 'partial' || path.startsWith(`${selected}/`))
    const roll = random.unit()
    const path = pick(random, usablePaths)
    const to = pick(random, usablePaths)
    const isOnDisk = hasDirectory(role) && random.unit() < 0.9

    if (roll < 0.55) this.#write(peer, path, isOnDisk)
    else if (roll < 0.67) this.#rename(peer, path, to, isOnDisk)
    else if (roll < 0.8) this.#delete(peer, path, isOnDisk)
    else this.#purge(peer, random.unit() < 0.5 ? '' : path)

    this.#checkStatusSoon(peer, undefined)
  }

  /** Adds many small pins at once, so that they are stored and replicated in batches. */
  burst(peer: Peer): void {
    const { random, users } = this.stage
    const copies = pick(random, [2, 3])

    for (let count = 0; count < burstPins; count++) {
      const dag = this.#register(this.#content.small())
      this.machines.get(peer.name).added.add(keyOfBlock(dag.root))
      void this.#track(dag.requests, { peer, copies, expires: false }, () =>
        users.run(peer, `adds ${dag.name} with ${copies} copies`, (program) => program.add(dag, copies)),
      )
    }

    this.#checkStatusSoon(peer, this.pinned.at(-1))
  }

  #write(peer: Peer, path: string, isOnDisk: boolean): void {
    const { disk, added } = this.machines.get(peer.name)
    const written = this.#pickText()
    this.#textsByPath.set(path, [...(this.#textsByPath.get(path) ?? []), written])
    added.add(keyOfBlock(written.block.cid))

    const verb = isOnDisk ? 'writes' : 'puts'
    void this.stage.users.run(peer, `${verb} ${written.name} to ${path}`, async (program) => {
      if (isOnDisk) return disk.write(path, written.text, { isPrivate: false })
      return program.put(poolFolder, path, Buffer.from(written.text))
    })
  }

  #rename(peer: Peer, path: string, to: string, isOnDisk: boolean): void {
    const { disk } = this.machines.get(peer.name)
    if (!isOnDisk) this.movedBlindly.add(`${peer.name} ${to}`)

    const what = isOnDisk ? `renames ${path} to ${to}` : `renames ${path} to ${to} through the API`
    void this.stage.users.call(peer, what, async ({ folders }, options) =>
      isOnDisk ? disk.rename(path, to) : folders.move(poolFolder.name, path, to, options),
    )
  }

  #delete(peer: Peer, path: string, isOnDisk: boolean): void {
    const { disk } = this.machines.get(peer.name)
    void this.stage.users.call(peer, `deletes ${path}`, async ({ folders }, options) =>
      isOnDisk ? disk.remove(path) : folders.delete(poolFolder.name, path, options),
    )
  }

  /** Picks a text that was just purged (30 %), any earlier text (15 %), or a new one. */
  #pickText(): Text {
    const { random } = this.stage
    const roll = random.unit()
    if (roll >= 0.45) return this.#newText()

    const candidates = roll < 0.3 ? this.#purgedTexts : this.texts
    return candidates.length > 0 ? pick(random, candidates) : this.#newText()
  }

  #newText(): Text {
    const { random } = this.stage
    const name = `t${this.texts.length + 1}`
    // Include large blocks, because a store keeps them in files, and only they can be repaired from the user's file.
    const isLarge = random.unit() < 0.3
    const text = `${name} `.padEnd(randomTextBytes(random, isLarge), '.')

    const newText = { name, text, block: Block.of(codecs.raw, Buffer.from(text)) }
    this.dags.names.set(keyOfBlock(newText.block.cid), name)
    this.texts.push(newText)
    return newText
  }

  #purge(peer: Peer, path: string): void {
    const purgedPaths = path === '' ? paths : [path]
    const purged: Text[] = []
    for (const purgedPath of purgedPaths) {
      const texts = this.#textsByPath.get(purgedPath) ?? []
      const allButCurrent = texts.splice(0, texts.length - 1)
      purged.push(...allButCurrent)
    }
    if (purged.length > 0) this.#purgedTexts = purged

    void this.stage.users.call(peer, `purges ${path || 'all versions'}`, ({ folders }, options) =>
      folders.purge(poolFolder.name, path, options),
    )
  }

  #changeRole(peer: Peer): void {
    const machine = this.machines.get(peer.name)
    if (!hasDirectory(machine.role)) return

    const role = pick(this.stage.random, ['whole', 'lean', 'partial'] as const)
    machine.wasLean ||= isLean(role)

    void this.stage.users.run(peer, `becomes ${role}`, async (program) => {
      const { cid, roots } = program.folderOf(poolFolder)?.state ?? {}
      // A machine that stops storing the whole folder releases its copies. Tell the ledger, which tracks lost copies.
      const releasesCopies = roots?.keeps === 'all' && isLean(role)
      if (cid && releasesCopies) this.stage.ledger.giveUp(peer, this.dags.blocksOf(cid))

      await program.configure(poolFolder, role)
      machine.role = role
    })
  }

  #read(peer: Peer): void {
    const { random, users } = this.stage
    if (this.pinned.length === 0) return

    const { name, root } = pick(random, this.pinned)
    void users.call(peer, `reads ${name}`, (local, options) => Array.fromAsync(local.exportCar(`${root}`, options)))
  }

  #usePins(peer: Peer): void {
    const { random } = this.stage
    const roll = random.unit()
    if (this.pinned.length === 0 || roll < 0.5) void this.#pin(peer, this.#newDag())
    else if (roll < 0.6) void this.#pin(peer, pick(random, this.pinned))
    else if (roll < 0.8) this.#unpin(peer, pick(random, this.pinned))
    else this.#restore(peer, this.#pickRemovedDag())
  }

  /** Picks a DAG that has been unpinned, or any DAG if none has. */
  #pickRemovedDag(): Pinned {
    const removed = this.pinned.filter(({ removals }) => removals.length > 0)
    return pick(this.stage.random, removed.length > 0 ? removed : this.pinned)
  }

  #restore(peer: Peer, dag: Pinned): void {
    const { users } = this.stage
    void this.#track(dag.requests, { peer, copies: 0, expires: false }, () =>
      users.call(peer, `restores ${dag.name}`, (local, options) => local.pinRestore(`${dag.root}`, options)),
    )
  }

  #unpin(peer: Peer, dag: Pinned): void {
    const { users } = this.stage
    const isInformed = this.#doAllAgreeOn(dag)

    // A removed pin need not keep its copies. Drop that guarantee again afterwards, since a status that is checked
    // during the call may renew it.
    this.claims.withdraw(dag)
    void this.#track(dag.removals, { peer, isInformed }, () =>
      users.call(peer, `unpins ${dag.name}`, (local, options) =>
        local.pinRemove(`${dag.root}`, options).finally(() => this.claims.withdraw(dag)),
      ),
    )
  }

  /** True if all members are running, and those that have the pin's record have the same version of it. */
  #doAllAgreeOn(dag: Pinned): boolean {
    const prefix = `${pinKey(dag.root)} at `
    const versionsByMember = this.stage.ledger.members().map(({ run }) => run?.program?.recordVersions)

    const versions = new Set<string>()
    for (const memberVersions of versionsByMember) {
      if (!memberVersions) return false
      for (const version of memberVersions) {
        if (version.startsWith(prefix)) versions.add(version)
      }
    }
    return versions.size === 1
  }

  /** Runs `work`, and appends a `Call` to `calls`. `details` has the peer and the extra fields of that list's calls. */
  async #track<Details extends Pick<Call, 'peer'>>(
    calls: NoInfer<Details & Call>[],
    details: Details,
    work: () => Promise<boolean>,
  ): Promise<boolean> {
    const { time } = this.stage.cluster
    const call = { ...details, startMs: time.nowMs, endMs: Number.POSITIVE_INFINITY, isDone: false }
    calls.push(call)

    call.isDone = await work()
    if (call.isDone) call.endMs = time.nowMs
    return call.isDone
  }

  #newDag(): Pinned {
    const { random, shape } = this.stage
    // In a run with `feeds`, most new DAGs extend one of the last two.
    const extendsEarlier = shape.feeds && this.pinned.length > 0 && random.unit() < 0.6
    if (extendsEarlier) {
      const earlier = pick(random, this.pinned.slice(-2))
      return this.#register(this.#content.extend(earlier))
    }

    const isLarge = random.unit() < 0.6 && !shape.pins
    return this.#register(this.#content.make({ isFile: true, ...(isLarge && { leavesMost: largeLeavesMost }) }))
  }

  #register(dag: Dag): Pinned {
    const { dags } = this
    for (const [at, { cid }] of dag.blocks.entries()) {
      const key = keyOfBlock(cid)
      if (!dags.names.has(key)) dags.names.set(key, `block ${at} of ${dag.name}`)
      if (cid.code !== codecs.raw) dags.linking.add(key)
    }

    const pinned: Pinned = { ...dag, requests: [], removals: [], offloaders: new Set() }
    this.pinned.push(pinned)
    return pinned
  }

  async #pin(peer: Peer, dag: Pinned): Promise<void> {
    const { users } = this.stage
    const plan = this.#planPin(peer, dag)
    const { copies, offload, expiresMs, isStreamed } = plan
    const expires = expiresMs !== undefined
    const expiry = expires && { expiresMs }

    for (const { cid } of dag.blocks) this.machines.get(peer.name).added.add(keyOfBlock(cid))
    if (offload) dag.offloaders.add(peer.name)

    const what = describePin(dag, plan)
    const add = (program: PeerProgram): Promise<void> =>
      isStreamed ? program.stream(dag, copies) : program.pin(dag, { copies, offload, ...expiry })
    const isDone = await this.#track(dag.requests, { peer, copies, expires }, () => users.run(peer, what, add))
    if (!isDone) return

    this.#checkStatusSoon(peer, dag)
    if (offload) await users.run(peer, `offloads ${dag.name}`, (program) => program.offload(dag.root, copies))
  }

  #planPin(peer: Peer, dag: Pinned): PinPlan {
    const { random, shape } = this.stage
    const copies = pick(random, shape.pins ? [1, 2, 3, 4] : [1, 2, 2, 3])
    const offload = random.unit() < 0.4

    const expires = shape.pins !== undefined && random.unit() < 0.15
    const expiresMs = expires ? Math.round(peer.run!.clock.nowMs() + 1_000 + 60_000 * random.unit()) : undefined

    const canStream = offload && !shape.pins && dag.sizeBytes > leafMostBytes
    const isStreamed = canStream && random.unit() < 0.5
    return { copies, offload, expiresMs, isStreamed }
  }

  /** Requests the status soon after a change, when the reported number of copies is most likely to be wrong. */
  #checkStatusSoon(peer: Peer, dag: Dag | undefined): void {
    const delayMs = askAfterMostMs * this.stage.random.unit() ** 2
    this.stage.cluster.time.schedule(delayMs, () => this.#checkStatus(peer, dag))
  }

  #checkStatus(peer: Peer, dag: Dag | undefined): void {
    const { ledger, random } = this.stage
    const { claims } = this
    const program = peer.run?.program
    if (!program || !ledger.members().includes(peer)) return

    const folder = program.folderOf(poolFolder)
    if (dag) {
      void claims.ofPin(peer, dag).catch(mayFailUnderFaults)
      return
    }

    if (!folder) return
    if (random.unit() < 0.35) void claims.ofVerdict(peer, folder).catch(mayFailUnderFaults)
    else void claims.ofFolder(peer, folder).catch(mayFailUnderFaults)
  }
}

/** A large text nearly fills a leaf. Others have 200 to 10,000 bytes, spread evenly on a logarithmic scale. */
function randomTextBytes(random: Random, isLarge: boolean): number {
  if (isLarge) return Math.round(leafMostBytes * (1 - random.unit() / 6))
  return Math.round(200 * 50 ** random.unit())
}

function describePin(dag: Pinned, { copies, offload, expiresMs, isStreamed }: PinPlan): string {
  const verb = isStreamed ? 'streams' : 'pins'
  let sentence = `${verb} ${dag.name} (${dag.sizeBytes} bytes) with ${copies} copies`
  if (expiresMs !== undefined) sentence += ' for a minute'
  if (offload) sentence += ', keeping no local copy'
  return sentence
}

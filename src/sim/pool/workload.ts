// Users of pins and of one folder. They write, rename, delete and purge, often with content that the folder has had before,
// so that deduplication races with compaction. They pin, offload, unpin and restore, and keep asking for the status.
import { Block, codecs, keyOfBlock } from '../../core/block.ts'
import { ContentMaker, leafMostBytes } from '../pins/content.ts'
import type { Dag } from '../pins/program.ts'
import { fork, pick } from '../random.ts'
import type { ModelDeps } from '../run.ts'
import type { Claims } from './claims.ts'
import { PoolClients } from './clients.ts'
import type { Dags } from './dags.ts'
import type { PoolHistory } from './history.ts'
import type { Ledger } from './ledger.ts'
import { hasDirectory, isLean, type Machines, type Peer } from './machines.ts'
import { type PoolProgram, selected } from './peer.ts'

export interface WorkloadDeps extends ModelDeps<PoolProgram, PoolHistory> {
  machines: Machines
  ledger: Ledger
  claims: Claims
  dags: Dags
}

export interface Pinned extends Dag {
  /** Somebody has tried to unpin it. */
  wasUnpinned: boolean
  isAcknowledged: boolean
  /** Machines that have asked for it to be kept elsewhere. */
  offloaders: Set<string>
}

interface Text {
  name: string
  text: string
  block: Block
}

const paths = ['a', 'b', 'c', `${selected}/a`, `${selected}/b`, `${selected}/e/a`]
const largeLeavesMost = 36
const askAfterMostMs = 4_000

export class PoolWorkload extends PoolClients<PoolProgram> {
  readonly pinned: Pinned[] = []
  readonly texts: Text[] = []
  /** Contents that a machine without a directory has renamed. It did not need to have them. */
  readonly movedBlindly = new Set<string>()
  readonly #deps: WorkloadDeps
  readonly #content: ContentMaker
  /** What has been written to each path since it was purged, and what the last purge may have removed. */
  readonly #written = new Map<string, Text[]>()
  #purged: Text[] = []

  constructor(deps: WorkloadDeps) {
    super(deps)
    this.#deps = deps
    this.#content = new ContentMaker(fork(deps.random))
  }

  step(): void {
    const { random, ledger } = this.#deps
    const awake = this.awake()
    if (awake.length === 0) return
    const [peer, roll] = [pick(random, awake), random.unit()]
    const program = peer.run!.program!
    if (roll < 0.65) this.edit(peer)
    else if (roll < 0.85) this.#usePins(peer)
    else if (roll < 0.88) this.#changeRole(peer)
    else if (roll < 0.92) void this.run(peer, 'scrubs', () => ledger.scrub(peer, program))
    else void this.run(peer, 'collects', () => program.collect())
    this.#ask(
      pick(random, awake),
      random.unit() < 0.5 && this.pinned.length > 0 ? pick(random, this.pinned) : undefined,
    )
  }

  /** One change of the folder, if the machine has it. */
  edit(peer: Peer): void {
    const { random, machines } = this.#deps
    const { role, disk } = machines.get(peer.name)
    if (role === 'holder') return
    const own = paths.filter((path) => role !== 'partial' || path.startsWith(`${selected}/`))
    const [roll, path, to] = [random.unit(), pick(random, own), pick(random, own)]
    const isOnDisk = hasDirectory(role) && random.unit() < 0.9
    if (roll < 0.55) this.#write(peer, path, isOnDisk)
    else if (roll < 0.67) {
      const onPlanned = (content: Block['cid']): void => void this.movedBlindly.add(keyOfBlock(content))
      void this.run(peer, `renames ${path} to ${to}${isOnDisk ? '' : ' by a call'}`, async (program) =>
        isOnDisk ? disk.rename(path, to) : program.move(path, to, onPlanned),
      )
    } else if (roll < 0.8)
      void this.run(peer, `deletes ${path}`, async (program) => (isOnDisk ? disk.remove(path) : program.delete(path)))
    else this.#purge(peer, random.unit() < 0.5 ? '' : path)
    this.#askLater(peer, undefined)
  }

  #write(peer: Peer, path: string, isOnDisk: boolean): void {
    const { random, machines } = this.#deps
    const { disk, added } = machines.get(peer.name)
    const roll = random.unit()
    const earlier = roll < 0.3 ? this.#purged : roll < 0.45 ? this.texts : []
    const written = earlier.length > 0 ? pick(random, earlier) : this.#newText()
    this.#written.set(path, [...(this.#written.get(path) ?? []), written])
    added.add(keyOfBlock(written.block.cid))
    void this.run(peer, `${isOnDisk ? 'writes' : 'puts'} ${written.name} to ${path}`, async (program) =>
      isOnDisk ? disk.write(path, written.text, { isPrivate: false }) : program.put(path, Buffer.from(written.text)),
    )
  }

  #newText(): Text {
    const { random, dags } = this.#deps
    const name = `t${this.texts.length + 1}`
    // A store keeps large blocks in files, and only for those it records the user's file as a source of repairs.
    const sizeBytes = random.unit() < 0.3 ? leafMostBytes * (1 - random.unit() / 6) : 200 * 50 ** random.unit()
    const text = `${name} `.padEnd(Math.round(sizeBytes), '.')
    const made = { name, text, block: Block.of(codecs.raw, Buffer.from(text)) }
    dags.names.set(keyOfBlock(made.block.cid), name)
    this.texts.push(made)
    return made
  }

  #purge(peer: Peer, path: string): void {
    const purged = (path === '' ? paths : [path]).flatMap(
      (each) => this.#written.get(each)?.splice(0, this.#written.get(each)!.length - 1) ?? [],
    )
    if (purged.length > 0) this.#purged = purged
    void this.run(peer, `purges ${path || 'all versions'}`, (program) => program.purge(path))
  }

  #changeRole(peer: Peer): void {
    const machine = this.#deps.machines.get(peer.name)
    if (!hasDirectory(machine.role)) return
    const role = pick(this.#deps.random, ['whole', 'lean', 'partial'] as const)
    machine.wasLean ||= isLean(role)
    void this.run(peer, `becomes ${role}`, async (program) => {
      const { ledger, dags } = this.#deps
      const { cid, roots } = program.folder?.state ?? {}
      if (cid && roots?.keeps === 'all' && isLean(role)) ledger.giveUp(peer, dags.blocksOf(cid))
      await program.configure(role)
      machine.role = role
    })
  }

  #usePins(peer: Peer): void {
    const { random, claims } = this.#deps
    const roll = random.unit()
    if (this.pinned.length === 0 || roll < 0.5) return void this.#pin(peer, this.#newDag())
    const removed = this.pinned.filter(({ wasUnpinned }) => wasUnpinned)
    const dag = pick(random, roll >= 0.8 && removed.length > 0 ? removed : this.pinned)
    if (roll < 0.6) return void this.#pin(peer, dag)
    if (roll >= 0.8) return void this.run(peer, `restores ${dag.name}`, ({ pins }) => pins.restore(dag.root))
    dag.wasUnpinned = true
    claims.withdraw(dag)
    void this.run(peer, `unpins ${dag.name}`, ({ pins }) => pins.unpin(dag.root).finally(() => claims.withdraw(dag)))
  }

  #newDag(): Pinned {
    const { random, dags } = this.#deps
    const dag = this.#content.make(random.unit() < 0.6 ? { leavesMost: largeLeavesMost } : {})
    for (const [at, { cid }] of dag.blocks.entries())
      if (!dags.names.has(keyOfBlock(cid))) dags.names.set(keyOfBlock(cid), `block ${at} of ${dag.name}`)
    for (const { cid } of dag.blocks) if (cid.code !== codecs.raw) dags.linking.add(keyOfBlock(cid))
    this.pinned.push({ ...dag, wasUnpinned: false, isAcknowledged: false, offloaders: new Set() })
    return this.pinned.at(-1)!
  }

  async #pin(peer: Peer, dag: Pinned): Promise<void> {
    const { random, machines } = this.#deps
    const [copies, elsewhere] = [pick(random, [1, 2, 2, 3]), random.unit() < 0.4]
    for (const { cid } of dag.blocks) machines.get(peer.name).added.add(keyOfBlock(cid))
    if (elsewhere) dag.offloaders.add(peer.name)
    const isStreamed = elsewhere && dag.sizeBytes > leafMostBytes && random.unit() < 0.5
    const what = `${isStreamed ? 'streams' : 'pins'} ${dag.name} (${dag.sizeBytes} bytes) with ${copies} copies`
    const add = (program: PoolProgram): Promise<void> =>
      isStreamed ? program.stream(dag, copies) : program.pin(dag, { copies, elsewhere, endsAfterMs: undefined })
    if (!(await this.run(peer, elsewhere ? `${what} elsewhere` : what, add))) return
    dag.isAcknowledged = true
    this.#askLater(peer, dag)
    if (elsewhere) await this.run(peer, `offloads ${dag.name}`, (program) => program.offload(dag.root, copies))
  }

  /** The first claim after a change is the likeliest to be wrong. */
  #askLater(peer: Peer, dag: Dag | undefined): void {
    const delayMs = askAfterMostMs * this.#deps.random.unit() ** 2
    this.cluster.time.schedule(delayMs, () => this.#ask(peer, dag))
  }

  #ask(peer: Peer, dag: Dag | undefined): void {
    const { claims, ledger } = this.#deps
    const program = peer.run?.program
    if (!program || !ledger.members().includes(peer)) return
    if (dag) void claims.ofPin(peer, program, dag).catch(() => {})
    else if (program.folder) void claims.ofFolder(peer, program.folder).catch(() => {})
  }
}

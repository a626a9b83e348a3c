// Users of a private folder and of plain content, and those who change their rights. Everybody also tries what it may not do,
// and some changes are made against each other on the two sides of a partition.
import { Block, codecs } from '../../core/block.ts'
import type { Role } from '../../core/rights.ts'
import { PoolClients } from '../pool/clients.ts'
import type { PoolHistory } from '../pool/history.ts'
import { hasDirectory, isLean, type Machines } from '../pool/machines.ts'
import { pick } from '../random.ts'
import type { ModelDeps } from '../run.ts'
import { type Level, marks, type Peer, type RightsProgram } from './peer.ts'
import type { Witness } from './witness.ts'

export interface WorkloadDeps extends ModelDeps<RightsProgram, PoolHistory> {
  machines: Machines
  witness: Witness
}

const commonPaths = ['a', 'b', 'd/a']
const pathOf = (short: string): string => short.replace(/[^/]+/g, (name) => `${marks.private}-${name}`)

export class RightsWorkload extends PoolClients<RightsProgram> {
  /** A member to which nobody grants access. */
  outsider: Peer | undefined
  readonly #deps: WorkloadDeps
  #plainCount = 0
  #hasForgotten = false

  constructor(deps: WorkloadDeps) {
    super(deps)
    this.#deps = deps
  }

  step(): void {
    const { random, witness } = this.#deps
    const awake = this.awake()
    const users = awake.filter((peer) => !witness.storage.has(peer))
    if (users.length === 0) return
    const [peer, roll] = [pick(random, users), random.unit()]
    if (roll < 0.55) this.edit(peer)
    else if (roll < 0.72) this.#changeAccess(this.#mostly(users, isWriter))
    else if (roll < 0.79) this.#changeRole(this.#mostly(users, isAdmin))
    else if (roll < 0.82) this.#dispute(users)
    else if (roll < 0.83) this.#forget(this.#mostly(users, isAdmin), pick(random, this.cluster.peers))
    else if (roll < 0.86) this.#purge(this.#mostly(users, isAdmin))
    else if (roll < 0.92) void this.addPlain(peer, pick(random, ['file', 'pin', 'name'] as const))
    else if (roll < 0.94) void this.run(pick(random, awake), 'scrubs', (program) => program.scrub())
    else void this.run(pick(random, awake), 'collects', ({ store }) => store.gc())
  }

  /** One change of the private folder, if the machine has it open. */
  edit(peer: Peer): void {
    const { random, machines, witness } = this.#deps
    const { role, disk } = machines.get(peer.name)
    if (!peer.run?.program?.folder || peer.run.clock.asleep) return
    const name = `t${witness.writes.length + 1}`
    const [roll, isOnDisk] = [random.unit(), hasDirectory(role) && random.unit() < 0.85]
    // On a lean disk an edit could destroy the only copy of a version.
    const short = roll < 0.5 || (isOnDisk && isLean(role)) ? name : pick(random, commonPaths)
    const path = pathOf(short)
    const replaced = isOnDisk ? disk.tree.get(path) : undefined
    for (const write of witness.writes) write.isReplaced ||= write.author === peer && `${write.block.cid}` === replaced
    if (roll > 0.9)
      return void this.run(peer, `deletes ${short}`, async (program) =>
        isOnDisk ? disk.remove(path) : program.delete(path),
      )
    const text = `${marks.private} ${name} `.padEnd(random.unit() < 0.15 ? 20_000 : 300, '.')
    const write = witness.add(peer, { name, path, text, block: Block.of(codecs.raw, Buffer.from(text)), isOnDisk })
    const what = `${isOnDisk ? 'writes' : 'puts'} ${name} to ${short} (access: ${peer.run.program.levelOf()})`
    void this.run(peer, what, async (program) => {
      if (isOnDisk) disk.write(path, text, { isPrivate: false })
      else await program.put(path, write.block.bytes)
      write.isAcknowledged = true
    })
  }

  addPlain(peer: Peer, kind: 'file' | 'pin' | 'name'): Promise<boolean> {
    const name = `${marks.plain}-${++this.#plainCount}`
    const block = Block.of(codecs.raw, Buffer.from(name.padEnd(300, '.')))
    this.#deps.witness.plain.addDigest(block.cid.multihash.digest, `the hash of ${name}`)
    return this.run(peer, `adds a plain ${kind}`, (program) => program.addPlain(kind, name, block))
  }

  setAccess(peer: Peer, other: Peer, level: Level): Promise<boolean> {
    return this.run(peer, `sets the access of ${other.name} to ${level}`, (program) =>
      program.setAccess(other.peer, level),
    )
  }

  assign(peer: Peer, other: Peer, role: Role): Promise<boolean> {
    return this.run(peer, `makes ${other.name} ${role}`, ({ components }) => components.ledger.assign(other.peer, role))
  }

  #mostly(peers: readonly Peer[], isFit: (peer: Peer) => boolean): Peer {
    const { random } = this.#deps
    const fit = peers.filter(isFit)
    return pick(random, fit.length > 0 && random.unit() < 0.9 ? fit : peers)
  }

  #changeAccess(peer: Peer): void {
    const { random, witness } = this.#deps
    const others = this.cluster.peers.filter((other) => other !== this.outsider)
    const other = this.#mostly(others, (one) => one !== peer && !witness.storage.has(one))
    const now = peer.run!.program!.levelOf(other.peer)
    const levels = (['write', 'write', 'read', 'none'] as const).filter((level) => level !== now)
    void this.setAccess(peer, other, pick(random, levels))
  }

  #changeRole(peer: Peer): void {
    const { random, witness } = this.#deps
    const other = pick(
      random,
      this.cluster.peers.filter((one) => !witness.storage.has(one)),
    )
    void this.assign(peer, other, pick(random, ['admin', 'admin', 'member', 'member', 'storage'] as const))
  }

  /** Two admins or two writers take each other's rights while they are apart. */
  #dispute(users: readonly Peer[]): void {
    const { random, history } = this.#deps
    const isAboutRoles = random.unit() < 0.5
    const able = users.filter(isAboutRoles ? isAdmin : isWriter)
    if (able.length < 2) return
    const first = pick(random, able)
    const second = pick(
      random,
      able.filter((peer) => peer !== first),
    )
    const side = [
      first,
      ...this.cluster.peers.filter((peer) => peer !== first && peer !== second && random.unit() < 0.5),
    ]
    history.event(`${side.map(({ name }) => name).join(' ')} are cut off for a dispute`)
    this.cluster.partition(side)
    this.cluster.time.schedule(5_000 + 40_000 * random.unit(), () => {
      history.event('the links are healed')
      this.cluster.fabric.heal()
    })
    for (const [peer, other] of [
      [first, second],
      [second, first],
    ] as const) {
      if (!isAboutRoles) void this.setAccess(peer, other, pick(random, ['none', 'none', 'read'] as const))
      else if (random.unit() < 0.2) this.#forget(peer, other, { isRepeatable: true })
      else void this.assign(peer, other, pick(random, ['member', 'member', 'storage'] as const))
    }
  }

  /** The forgotten machine keeps running. */
  #forget(peer: Peer, other: Peer, { isRepeatable = false } = {}): void {
    if (peer === other || (this.#hasForgotten && !isRepeatable)) return
    this.#hasForgotten = true
    void this.run(peer, `forgets ${other.name}`, (program) => program.forget(other.peer))
  }

  #purge(peer: Peer): void {
    const { writes } = this.#deps.witness
    const common = commonPaths.map(pathOf)
    const mark = (): void => {
      for (const write of writes) write.mayBePurged ||= common.includes(write.path)
    }
    const wasAdmin = isAdmin(peer)
    if (wasAdmin) mark()
    void this.run(peer, 'purges all versions', (program) => program.purge().finally(() => wasAdmin && mark()))
  }
}

const isWriter = ({ run }: Peer): boolean => run!.program!.levelOf() === 'write'
const isAdmin = ({ run, peer }: Peer): boolean => run!.program!.components.ledger.roleOf(peer) === 'admin'

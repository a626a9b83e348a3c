// Users who write to a private folder and add plain content, while roles and access rights change. They also attempt
// forbidden operations, and make conflicting changes on the two sides of a partition.
// Names and contents contain markers (`marks`), for which the `Witness` searches disks and messages to detect leaks.

import { dayMs } from '../../../base/quantities.ts'
import { Block, codecs } from '../../../core/block.ts'
import type { Role } from '../../../core/rights.ts'
import type { Components } from '../../../peer/node/assemble.ts'
import { FolderMachines, hasDirectory, isLean } from '../peer/machines.ts'
import { type FolderSpec, type Level, type Peer, programOf, streamOf } from '../peer/program.ts'
import type { Shape, Stage } from '../peer/stage.ts'
import { addStorageMachines } from '../peer/storage-machines.ts'
import type { Workload } from '../peer/users.ts'
import { fork, pick } from '../random.ts'
import { marks, Witness } from './witness.ts'

export const privateFolder: FolderSpec = { name: `${marks.private}-folder`, root: '/private', isPrivate: true }
const plainFolder = { name: `${marks.plain}-folder` }
const commonPaths = ['a', 'b', 'd/a']
/** Puts the marker in front of every name in a path. */
const pathOf = (shortPath: string): string => shortPath.replace(/[^/]+/g, (name) => `${marks.private}-${name}`)

/**
 * Each step draws a number from 0 to 1, and takes the first action whose bound is above it. So 55% of the steps are
 * edits, 17% change access, and so on. The last 6% collect garbage.
 */
const upTo = {
  edit: 0.55,
  changeAccess: 0.72,
  changeRole: 0.79,
  dispute: 0.82,
  forget: 0.83,
  purge: 0.86,
  addPlain: 0.92,
  verify: 0.94,
}

/** The file that an edit changes. */
interface Target {
  /** The path without markers, for the history. */
  shortPath: string
  path: string
  /** True if the user edits the folder's directory, and false if the user calls the peer's operations. */
  isOnDisk: boolean
}

type PeerCall = Parameters<Stage['users']['call']>[2]

export class RightsWorkload implements Workload {
  readonly stage: Stage
  readonly machines: FolderMachines
  readonly witness: Witness
  readonly #options: NonNullable<Shape['rights']>
  /** A member that is never granted access to the private folder. Only some runs have one. */
  #outsider: Peer | undefined
  #plainCount = 0
  #hasForgotten = false

  constructor(stage: Stage, options: NonNullable<Shape['rights']>) {
    this.stage = stage
    this.#options = options
    // These roles say how a machine stores the folder. They are unrelated to its role in the cluster, such as admin.
    const roles = ['whole', 'whole', 'whole', 'lean', 'bare'] as const
    this.machines = new FolderMachines(fork(stage.random), { folder: privateFolder, roles })
    this.witness = new Witness(stage, this.machines)
  }

  async prepare(first: Peer): Promise<void> {
    const { cluster, random } = this.stage
    const program = programOf(first)
    const others = cluster.peers.slice(1)

    await program.peer.folders.create(plainFolder.name)
    await Promise.all((['file', 'pin', 'name'] as const).map((kind) => this.#addPlain(first, kind)))

    // The first two machines keep their roles, and all others become plain members.
    for (const peer of others.slice(1)) await this.#assign(first, peer, 'member')
    await addStorageMachines(this.stage, first, this.#options.storageMachines)

    await program.share(privateFolder, this.machines.get(first.name).role, 365 * dayMs)
    if (random.unit() < 0.3) this.#outsider = others.pop()
    for (const peer of others) {
      const level = random.unit() < 0.75 ? 'write' : 'read'
      await this.#setAccess(first, peer, level)
    }
  }

  started(peer: Peer, { ledger }: Components): void {
    const { random, cluster } = this.stage
    this.witness.tap(peer)
    this.witness.onLedgerChange(peer, ledger)

    ledger.onChange(() => {
      this.witness.onLedgerChange(peer, ledger)
      // Sometimes edit right after a change of rights, when a forbidden edit is most likely to be accepted.
      if (this.stage.users.isWorking && random.unit() < 0.12) cluster.time.schedule(0, () => this.edit(peer))
    })
  }

  observe(members: readonly Peer[]): void {
    this.witness.observe()
    this.machines.open(members.filter((peer) => programOf(peer).levelOf() !== 'none'))
  }

  step(awake: readonly Peer[]): void {
    const { random, storage, ledger: copyLedger, cluster } = this.stage
    const users = awake.filter((peer) => !storage.has(peer))
    if (users.length === 0) return

    const peer = pick(random, users)
    const roll = random.unit()
    if (roll < upTo.edit) this.edit(peer)
    else if (roll < upTo.changeAccess) this.#changeAccess(this.#pickPreferring(users, isWriter))
    else if (roll < upTo.changeRole) this.#changeRole(this.#pickPreferring(users, isAdmin))
    else if (roll < upTo.dispute) this.#dispute(users)
    else if (roll < upTo.forget) this.#forget(this.#pickPreferring(users, isAdmin), pick(random, cluster.peers))
    else if (roll < upTo.purge) this.#purge(this.#pickPreferring(users, isAdmin))
    else if (roll < upTo.addPlain) void this.#addPlain(peer, pick(random, ['file', 'pin', 'name'] as const))
    else {
      const anyPeer = pick(random, awake)
      if (roll < upTo.verify)
        void this.stage.users.run(anyPeer, 'verifies', (program) => copyLedger.scrub(anyPeer, program))
      else void this.stage.users.run(anyPeer, 'collects', (program) => program.peer.gc())
    }
  }

  /** Makes one random change to the private folder, if the machine has it open. */
  edit(peer: Peer): void {
    const { random } = this.stage
    const { machines, witness } = this
    const { role, disk } = machines.get(peer.name)
    if (!peer.run?.program?.folderOf(privateFolder) || peer.run.clock.asleep) return

    const name = `s${witness.writes.length + 1}`
    // Half of the edits write a new file, 40% write to a common path, and 10% delete.
    const roll = random.unit()
    const wantsNewFile = roll < 0.5
    const isDeletion = roll > 0.9

    const isOnDisk = hasDirectory(role) && random.unit() < 0.85
    // Lean machines always write to a new path, since overwriting could destroy the only copy of a version.
    const isNewPath = wantsNewFile || (isOnDisk && isLean(role))
    const shortPath = isNewPath ? name : pick(random, commonPaths)
    const path = pathOf(shortPath)

    const replacedCid = isOnDisk ? disk.tree.get(path) : undefined
    for (const write of witness.writes) {
      if (write.author === peer && `${write.block.cid}` === replacedCid) write.isReplaced = true
    }

    const target = { shortPath, path, isOnDisk }
    if (isDeletion) this.#delete(peer, target)
    else this.#write(peer, name, target)
  }

  #delete(peer: Peer, { shortPath, path, isOnDisk }: Target): void {
    const { disk } = this.machines.get(peer.name)
    void this.stage.users.call(peer, `deletes ${shortPath} in the private folder`, async ({ folders }, options) =>
      isOnDisk ? disk.remove(path) : folders.delete(privateFolder.name, path, options),
    )
  }

  #write(peer: Peer, name: string, { shortPath, path, isOnDisk }: Target): void {
    const { random, users } = this.stage
    const { disk } = this.machines.get(peer.name)

    const length = random.unit() < 0.15 ? 20_000 : 300
    const text = `${marks.private} ${name} `.padEnd(length, '.')
    const block = Block.of(codecs.raw, Buffer.from(text))
    const write = this.witness.add(peer, { name, path, text, block, isOnDisk })

    const verb = isOnDisk ? 'writes' : 'puts'
    const what = `${verb} ${name} to ${shortPath} (access: ${programOf(peer).levelOf()})`
    void users.run(peer, what, async (program) => {
      if (isOnDisk) disk.write(path, text, { isPrivate: false })
      else await program.put(privateFolder, path, block.bytes)
      write.isAcknowledged = true
    })
  }

  #addPlain(peer: Peer, kind: 'file' | 'pin' | 'name'): Promise<boolean> {
    const name = `${marks.plain}-${++this.#plainCount}`
    const block = Block.of(codecs.raw, Buffer.from(name.padEnd(300, '.')))
    this.witness.plain.addDigest(block.cid.multihash.digest, `the hash of ${name}`)

    return this.stage.users.run(peer, `adds a plain ${kind}`, async (program) => {
      if (kind === 'file') await program.put(plainFolder, name, block.bytes)
      else if (kind === 'name') await program.peer.names.set(name, block.cid.toString())
      else await program.peer.add(streamOf(block.bytes), { copies: this.stage.shape.pool ? 2 : 6 })
    })
  }

  #setAccess(peer: Peer, other: Peer, level: Level): Promise<boolean> {
    return this.#callIfFolderIsKnown(peer, `sets the access of ${other.name} to ${level}`, ({ folders }, options) =>
      level === 'none'
        ? folders.revoke(privateFolder.name, other.peer, options)
        : folders.grant(privateFolder.name, other.peer, { ...options, readOnly: level === 'read' }),
    )
  }

  #assign(peer: Peer, other: Peer, role: Role): Promise<boolean> {
    return this.stage.users.call(peer, `sets the role of ${other.name} to ${role}`, (local, options) =>
      local.role(other.peer, role, options),
    )
  }

  /**
   * Runs an operation only if the machine knows the private folder. Otherwise the machine would ask others for a plain
   * folder of that name, which would reveal the name.
   */
  async #callIfFolderIsKnown(peer: Peer, what: string, work: PeerCall): Promise<boolean> {
    const isKnown = peer.run!.program!.online.folders!.private.all().length > 0
    return isKnown && (await this.stage.users.call(peer, what, work))
  }

  #pickRole(roles: readonly Role[]): Role {
    return pick(this.stage.random, this.#options.expels ? [...roles, 'storage'] : roles)
  }

  #pickPreferring(peers: readonly Peer[], isFit: (peer: Peer) => boolean): Peer {
    const { random } = this.stage
    const fitPeers = peers.filter(isFit)
    const prefersFit = fitPeers.length > 0 && random.unit() < 0.9
    return pick(random, prefersFit ? fitPeers : peers)
  }

  #changeAccess(peer: Peer): void {
    const { random, storage } = this.stage
    const others = this.stage.cluster.peers.filter((other) => other !== this.#outsider)
    const other = this.#pickPreferring(others, (candidate) => candidate !== peer && !storage.has(candidate))

    const current = peer.run!.program!.levelOf(other.peer)
    const levels = (['write', 'write', 'read', 'none'] as const).filter((level) => level !== current)
    void this.#setAccess(peer, other, pick(random, levels))
  }

  #changeRole(peer: Peer): void {
    const { random, storage } = this.stage
    const users = this.stage.cluster.peers.filter((candidate) => !storage.has(candidate))
    const other = pick(random, users)
    void this.#assign(peer, other, this.#pickRole(['admin', 'admin', 'member', 'member']))
  }

  /** Two admins or two writers revoke each other's rights during a partition. */
  #dispute(users: readonly Peer[]): void {
    const { random } = this.stage
    const isAboutRoles = random.unit() < 0.5
    const candidates = users.filter(isAboutRoles ? isAdmin : isWriter)
    if (candidates.length < 2) return

    const first = pick(random, candidates)
    const rivals = candidates.filter((peer) => peer !== first)
    const second = pick(random, rivals)
    this.#separate(first, second)

    const revoke = (peer: Peer, other: Peer): void => {
      if (!isAboutRoles) void this.#setAccess(peer, other, pick(random, ['none', 'none', 'read'] as const))
      else if (random.unit() < 0.2) this.#forget(peer, other, { isRepeatable: true })
      else void this.#assign(peer, other, this.#pickRole(['member', 'member']))
    }
    revoke(first, second)
    revoke(second, first)
  }

  /** Puts two machines on opposite sides of a temporary partition, and every other machine on a random side. */
  #separate(first: Peer, second: Peer): void {
    const { random, history, cluster } = this.stage
    const bystanders = cluster.peers.filter((peer) => peer !== first && peer !== second)
    const side = [first, ...bystanders.filter(() => random.unit() < 0.5)]

    history.event(`${side.map(({ name }) => name).join(' ')} are cut off, so that changes of rights conflict`)
    cluster.partition(side)
    cluster.time.schedule(5_000 + 40_000 * random.unit(), () => {
      history.event('the network partition ends')
      cluster.fabric.heal()
    })
  }

  /**
   * Makes `peer` forget `other`, which keeps running. Does nothing without the `expels` option. A run makes only one
   * such attempt, apart from calls with `isRepeatable`.
   */
  #forget(peer: Peer, other: Peer, { isRepeatable = false } = {}): void {
    if (!this.#options.expels || peer === other) return
    if (this.#hasForgotten && !isRepeatable) return

    this.#hasForgotten = true
    void this.stage.users.run(peer, `forgets ${other.name}`, (program) => program.forget(other.peer))
  }

  #purge(peer: Peer): void {
    const { writes } = this.witness
    const common = commonPaths.map(pathOf)
    const markAsMaybePurged = (): void => {
      for (const write of writes) write.mayBePurged ||= common.includes(write.path)
    }

    // Mark the writes before and after the call, since the purge may also hit those that are made while it runs.
    const wasAdmin = isAdmin(peer)
    if (wasAdmin) markAsMaybePurged()
    void this.#callIfFolderIsKnown(peer, 'purges all private versions', ({ folders }, options) =>
      folders.purge(privateFolder.name, '', options).finally(() => {
        if (wasAdmin) markAsMaybePurged()
      }),
    )
  }
}

const isWriter = ({ run }: Peer): boolean => run!.program!.levelOf() === 'write'
const isAdmin = ({ run, peer }: Peer): boolean => run!.program!.components.ledger.roleOf(peer) === 'admin'

// One or two laptops, a NAS and a friend's machine with one folder, and a model of the files that the folder must
// contain. Each user writes only their own paths, one operation at a time, so the model need not handle conflicts.

import { dayMs } from '../../../base/quantities.ts'
import { Block, codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { Config } from '../../../peer/home/config.ts'
import { commitChanges } from '../../../peer/mounts/commit.ts'
import { lookUp } from '../../../peer/mounts/tree.ts'
import { putObject } from '../buckets/client.ts'
import { Doors } from '../kits/doors.ts'
import type { Ticket } from '../peer/environment.ts'
import { FolderMachines, hasDirectory, isLean } from '../peer/machines.ts'
import {
  type FolderSpec,
  type Peer,
  type PeerProgram,
  programOf,
  type Role,
  selected,
  streamOf,
} from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import { addStorageMachines } from '../peer/storage-machines.ts'
import type { Workload } from '../peer/users.ts'
import { fork, pick } from '../random.ts'
import type { Feature, Features } from './features.ts'

export const restoredInto = '/households'
export const folder: FolderSpec = { name: 'files', root: `${restoredInto}/files` }
const { name } = folder
const fullBytes = 60_000

/**
 * Maps each path to the texts that the file may have. There can be several, because a write that failed may still have
 * been applied. `undefined` in a set means that the file may be absent.
 */
export type Expected = Map<string, Set<string | undefined>>

export class ClaimsWorkload implements Workload {
  readonly stage: Stage
  readonly features: Features
  readonly machines: FolderMachines
  readonly doors: Doors
  /** The features that this run has exercised so far. A feature can be drawn and never exercised. */
  readonly used = new Set<Feature>()
  /** By snapshot label, the expected files of the user who took the snapshot. */
  readonly snapshots = new Map<string, Expected>()
  /** The labels of the snapshots for which the peer reported lost files when it took them. */
  readonly incomplete = new Set<string>()
  /** The printed recovery kits and folder keys, newest last. */
  readonly papers: { kind: 'kit' | 'key'; key: string }[] = []
  /** Every text that was written to a lean directory. */
  readonly leanTexts: string[] = []
  /** The second laptop, once it is admitted. */
  second: { peer: Peer; ticket: Ticket } | undefined
  readonly #files = new Map<Peer, Expected>()
  readonly #busy = new Set<PeerProgram>()
  #count = 0

  constructor(stage: Stage, features: Features) {
    this.stage = stage
    this.features = features
    this.machines = new FolderMachines(fork(stage.random), { folder, roles: ['whole'] })
    this.doors = new Doors(stage.cluster)
  }

  get laptop(): Peer {
    return this.stage.cluster.peers[0]!
  }

  get friend(): Peer {
    return [...this.stage.storage.keys()][0]!
  }

  get house(): Peer[] {
    const { peers } = this.stage.cluster
    return [...peers.slice(0, peers.indexOf(this.friend)), ...(this.second ? [this.second.peer] : [])]
  }

  get isIdle(): boolean {
    return this.stage.cluster.running().every((peer) => !this.#busy.has(programOf(peer)))
  }

  settingsOf(peer: Peer): Partial<Config> {
    const isLaptop = peer === this.laptop || peer === this.second?.peer
    const presence = !this.features.sleepers ? '' : isLaptop ? 'sometimes' : 'always'
    return { copies: 3, 'repair.grace': 40_000, presence }
  }

  async prepare(laptop: Peer): Promise<void> {
    const { secrecy, use, nas, friend, disks, sleepers, paper } = this.features
    const capacity = friend === 'friend full' ? fullBytes : 100e9
    await addStorageMachines(this.stage, laptop, 1, { zone: 'cabin', capacity })
    const role: Role = use === 'mounted' || use === 'bucket' ? 'bare' : use
    for (const peer of this.house)
      this.machines.get(peer.name).role = peer === laptop ? role : nas === 'reader' ? 'whole' : 'holder'
    for (const peer of this.features.names === 'names too long for the NAS' ? this.house.slice(1) : [])
      this.machines.get(peer.name).disk.files.nameBytesMax = limits.nameBytesMax
    await programOf(laptop).share({ ...folder, isPrivate: secrecy === 'private' }, role, 30 * dayMs)
    for (const { peer } of secrecy === 'private' && nas === 'reader' ? this.house.slice(1) : [])
      await programOf(laptop).peer.folders.grant(name, peer)
    for (const one of [nas, friend, disks, sleepers]) if (one) this.used.add(one)
    if (secrecy !== 'converted') this.used.add(secrecy)
    if (paper === 'no paper') this.used.add(paper)
  }

  observe(members: readonly Peer[]): void {
    this.machines.open(members.filter((peer) => this.house.includes(peer)))
  }

  step(awake: readonly Peer[]): void {
    const { random } = this.stage
    const able = awake.filter((peer) => programOf(peer).folderOf(folder) && !this.#busy.has(programOf(peer)))
    if (able.length === 0) return
    const peer = able.includes(this.laptop) && random.unit() < 0.6 ? this.laptop : pick(random, able)
    const program = programOf(peer)
    this.#busy.add(program)
    void this.#act(peer, random.unit()).finally(() => this.#busy.delete(program))
  }

  /**
   * The expected content of the files that the users of these machines wrote. If a machine has the folder in a
   * directory, the content is read from there, since a power cut may undo a write.
   */
  expected(peers: readonly Peer[] = this.house): Expected {
    const all = peers.flatMap((peer) => {
      const { role, disk } = this.machines.get(peer.name)
      return Array.from(this.#files.get(peer) ?? [], ([path, texts]) => {
        const bytes = disk.bytesAt(`${folder.root}/${path}`)
        return [path, new Set(hasDirectory(role) ? [bytes && Buffer.from(bytes).toString()] : texts)] as const
      })
    })
    return new Map(all)
  }

  async convert(): Promise<void> {
    const isDone = await this.stage.users.call(this.laptop, 'makes the folder private', ({ folders }, options) =>
      folders.set(name, { ...options, private: true }),
    )
    if (isDone && this.features.secrecy === 'converted') this.used.add('converted')
  }

  async print(kind: 'kit' | 'key'): Promise<void> {
    await this.stage.users.call(this.laptop, `prints a ${kind}`, async ({ kits, folders }, options) => {
      const { key } = await (kind === 'kit' ? kits.create(options) : folders.key(name, options))
      this.papers.push({ kind, key })
      this.used.add(kind === 'kit' ? 'kit' : 'printed key')
    })
  }

  /**
   * Writes or deletes a file. With `isCommit`, it never deletes or uses a long name, because those operations do not go
   * through a bucket commit.
   */
  async edit(peer: Peer, { isCommit = false } = {}): Promise<void> {
    const { random, users, history } = this.stage
    const files: Expected = this.#files.get(peer) ?? new Map()
    this.#files.set(peer, files)
    const number = pick(random, isCommit && this.features.names ? [1, 2] : [1, 2, 3])
    const long = peer === this.laptop && number === 3 ? this.features.names : undefined
    if (long) this.used.add(long)
    const path = `${selected}/${`${peer.name}-${number}`.padEnd(long ? limits.nameUnitsMax : 0, '文')}`
    const isDeleted = !isCommit && files.has(path) && random.unit() < 0.2
    const text = isDeleted ? undefined : `text ${++this.#count} `.padEnd(pick(random, [300, 5_000, 20_000]), '.')
    const what = text ? `writes ${text.split(' .')[0]} to ${path}` : `deletes ${path}`
    const { role, disk } = this.machines.get(peer.name)
    files.set(path, (files.get(path) ?? new Set([undefined])).add(text))
    if (peer === this.laptop) this.used.add(this.features.use)
    if (text && isLean(role)) this.leanTexts.push(text)
    if (hasDirectory(role)) {
      history.event(`${peer.name} ${what}`)
      return void (text ? disk.write(path, text, { isPrivate: false }) : disk.remove(path))
    }
    // Long names are uploaded, since S3 would escape them and a mount would refuse them.
    const write = long ? upload : this.features.use === 'bucket' ? saveInBucket : saveInMount
    const isDone = await users.run(peer, what, (program) =>
      text
        ? write(program, path, Buffer.from(text))
        : program.call(({ folders }, options) => folders.delete(name, path, options)),
    )
    // Only the new text is possible now, unless an earlier write failed: that write may still be applied later.
    if (isDone && files.get(path)!.size <= 2) files.set(path, new Set([text]))
  }

  #act(peer: Peer, roll: number): Promise<unknown> {
    const { secrecy, snapshots, locks, paper } = this.features
    const isPrivate = programOf(peer).folderOf(folder)!.isPrivate
    if (peer === this.laptop && roll < 0.25) {
      if (secrecy === 'converted' && !isPrivate && this.#count > 1) return this.convert()
      if (paper === 'kit' && this.papers.length === 0) return this.print('kit')
      if (paper === 'printed key' && isPrivate && this.papers.length === 0) return this.print('key')
    }
    if (snapshots && roll > 0.85) return this.#snapshot(peer, 'snapshots')
    if (locks && roll > 0.7 && roll <= 0.85) return this.#snapshot(peer, 'locks')
    return this.edit(peer)
  }

  async #snapshot(peer: Peer, feature: 'snapshots' | 'locks'): Promise<void> {
    const label = `s${++this.#count}`
    const files = this.expected([peer])
    const lockMs = feature === 'locks' ? Math.round(peer.run!.clock.nowMs()) + 40 * dayMs : undefined
    const isDone = await this.stage.users.call(
      peer,
      `takes the ${lockMs ? 'locked ' : ''}snapshot ${label}`,
      async ({ folders }, options) => {
        if ((await folders.snapshot(name, label, { ...options, lockMs })).lostFiles) this.incomplete.add(label)
      },
    )
    if (!isDone) return
    this.snapshots.set(label, files)
    this.used.add(feature)
    // Edit afterwards, so that some content exists only in the snapshot.
    await this.edit(peer)
  }
}

export function upload(program: PeerProgram, path: string, bytes: Uint8Array): Promise<unknown> {
  return program.call(({ folders }, options) => folders.put(name, path, streamOf(bytes), options))
}

export function saveInBucket(program: PeerProgram, key: string, bytes: Uint8Array): Promise<unknown> {
  const folders = new Map([program.folderOf(folder)!.options.id, name].map((one) => [one, true]))
  return putObject(program, { bucket: name, folders }, key, bytes)
}

function saveInMount(program: PeerProgram, path: string, bytes: Uint8Array): Promise<unknown> {
  const block = Block.of(codecs.raw, bytes)
  const stored = { cid: `${block.cid}`, sizeBytes: bytes.length, dagBytes: bytes.length }
  return program.call((_, { signal }) =>
    program.online.folders!.write(name, signal, async (open) => {
      using lease = open.store.lease('changes of a mount')
      await using writer = open.store.writer(lease)
      await writer.put(block)
      await writer.flush({ signal })
      const { entries } = await lookUp({ nodes: open.state.nodes, state: open.state.state, isFrozen: false }, path)
      const before = entries.find(([name]) => name === path.split('/').at(-1))?.[1].tag ?? null
      await commitChanges(open, [{ path, before, now: { type: 'file', mode: 0o644, mtimeMs: 1e12, stored } }], signal)
    }),
  )
}

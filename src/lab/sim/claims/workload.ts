// One or two laptops, a NAS and a friend's machine with one folder, and a model of the files that the folder must
// contain. Each user writes only their own paths, one operation at a time, so the model need not handle conflicts.
// Each run draws a combination of the `features` that features.ts lists. loss.ts then tests the machines' claims that
// the data is safe against this model.
//
// The *house* is the household's own machines: the laptops and the NAS. A *paper* is a printed recovery kit or folder
// key, with which a new machine can recover the folder through the others' `doors`.

import { dayMs } from '../../../base/quantities.ts'
import { limits } from '../../../core/limits.ts'
import type { Config } from '../../../peer/home/config.ts'
import { putObject } from '../buckets/client.ts'
import { Doors } from '../kits/doors.ts'
import type { Admission } from '../peer/environment.ts'
import { FolderMachines, hasDirectory, isLean } from '../peer/machines.ts'
import {
  type FolderSpec,
  type Peer,
  type PeerProgram,
  programOf,
  type Role,
  selected as selectedDirectory,
  streamOf,
} from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import { addStorageMachines } from '../peer/storage-machines.ts'
import type { Workload } from '../peer/users.ts'
import { fork, pick } from '../random.ts'
import type { Feature, Features } from './features.ts'
import { saveInMount } from './mount-save.ts'

export const restoredInto = '/households'
export const folder: FolderSpec = { name: 'files', root: `${restoredInto}/files` }
const folderName = folder.name
const fullFriendCapacityBytes = 60_000
/** How a random number in [0, 1) selects an action: 25 % for one-time actions, and 15 % for each kind of snapshot. */
const rolls = { oneTimeBelow: 0.25, lockAbove: 0.7, snapshotAbove: 0.85 }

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
  second: { peer: Peer; admission: Admission } | undefined
  readonly #expectedByAuthor = new Map<Peer, Expected>()
  readonly #busyPrograms = new Set<PeerProgram>()
  /** Numbers the texts and the snapshots. */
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

  /** All machines but the friend's: those that were added before it, and the second laptop. */
  get house(): Peer[] {
    const { peers } = this.stage.cluster
    const house = peers.slice(0, peers.indexOf(this.friend))
    if (this.second) house.push(this.second.peer)
    return house
  }

  /** The house without the first laptop. */
  get #restOfHouse(): Peer[] {
    return this.house.slice(1)
  }

  get isIdle(): boolean {
    return this.stage.cluster.running().every((peer) => !this.#busyPrograms.has(programOf(peer)))
  }

  settingsOf(peer: Peer): Partial<Config> {
    return { copies: 3, 'repair.grace': 40_000, presence: this.#presenceOf(peer) }
  }

  #presenceOf(peer: Peer): Config['presence'] {
    if (!this.features.sleepers) return ''
    const isLaptop = peer === this.laptop || peer === this.second?.peer
    return isLaptop ? 'sometimes' : 'always'
  }

  async prepare(laptop: Peer): Promise<void> {
    const { secrecy, use, nas, friend } = this.features
    const capacity = friend === 'friend full' ? fullFriendCapacityBytes : 100e9
    await addStorageMachines(this.stage, laptop, 1, { zone: 'cabin', capacity })

    // A laptop that writes through a mount or S3 has the folder open without a directory, which is the role `bare`.
    const laptopRole: Role = use === 'mounted' || use === 'bucket' ? 'bare' : use
    this.#configureHouse(laptop, laptopRole)

    await programOf(laptop).share({ ...folder, isPrivate: secrecy === 'private' }, laptopRole, 30 * dayMs)
    if (secrecy === 'private' && nas === 'reader') {
      for (const { peer } of this.#restOfHouse) await programOf(laptop).peer.folders.grant(folderName, peer)
    }

    this.#markSetUpAsUsed()
  }

  #configureHouse(laptop: Peer, laptopRole: Role): void {
    const { nas, names: longNames } = this.features
    const nasRole: Role = nas === 'reader' ? 'whole' : 'holder'
    for (const peer of this.house) this.machines.get(peer.name).role = peer === laptop ? laptopRole : nasRole

    if (longNames === 'names too long for the NAS') {
      for (const peer of this.#restOfHouse) this.machines.get(peer.name).disk.files.nameBytesMax = limits.nameBytesMax
    }
  }

  /** These features are exercised by the setup alone. The others count only once a user's action involves them. */
  #markSetUpAsUsed(): void {
    const { secrecy, nas, friend, disks, sleepers, paper } = this.features
    for (const feature of [nas, friend, disks, sleepers]) {
      if (feature) this.used.add(feature)
    }
    if (secrecy !== 'converted') this.used.add(secrecy)
    if (paper === 'no paper') this.used.add(paper)
  }

  observe(members: readonly Peer[]): void {
    this.machines.open(members.filter((peer) => this.house.includes(peer)))
  }

  step(awake: readonly Peer[]): void {
    const { random } = this.stage
    const idlePeers = awake.filter(
      (peer) => programOf(peer).folderOf(folder) && !this.#busyPrograms.has(programOf(peer)),
    )
    if (idlePeers.length === 0) return

    const prefersLaptop = idlePeers.includes(this.laptop) && random.unit() < 0.6
    const peer = prefersLaptop ? this.laptop : pick(random, idlePeers)
    const program = programOf(peer)
    this.#busyPrograms.add(program)
    void this.#act(peer, random.unit()).finally(() => this.#busyPrograms.delete(program))
  }

  /**
   * The expected content of the files that the users of these machines wrote. If a machine has the folder in a
   * directory, the content is read from there, since a power cut may undo a write.
   */
  expected(peers: readonly Peer[] = this.house): Expected {
    const expected: Expected = new Map()
    for (const peer of peers) {
      const { role, disk } = this.machines.get(peer.name)
      for (const [path, texts] of this.#expectedByAuthor.get(peer) ?? []) {
        const bytes = disk.bytesAt(`${folder.root}/${path}`)
        const onDisk = bytes && Buffer.from(bytes).toString()
        expected.set(path, new Set(hasDirectory(role) ? [onDisk] : texts))
      }
    }
    return expected
  }

  async convert(): Promise<void> {
    const isDone = await this.stage.users.call(this.laptop, 'makes the folder private', ({ folders }, options) =>
      folders.set(folderName, { ...options, private: true }),
    )
    if (isDone && this.features.secrecy === 'converted') this.used.add('converted')
  }

  async print(kind: 'kit' | 'key'): Promise<void> {
    await this.stage.users.call(this.laptop, `prints a ${kind}`, async ({ kits, folders }, options) => {
      const { key } = await (kind === 'kit' ? kits.create(options) : folders.key(folderName, options))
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
    const files: Expected = this.#expectedByAuthor.get(peer) ?? new Map()
    this.#expectedByAuthor.set(peer, files)

    const { path, isLong } = this.#pickPath(peer, { isCommit })
    const isDeleted = !isCommit && files.has(path) && random.unit() < 0.2
    const text = isDeleted ? undefined : this.#newText()
    const what = text ? `writes ${withoutPadding(text)} to ${path}` : `deletes ${path}`

    // Until the change is known to have succeeded, the file may have its old text or the new one.
    const { role, disk } = this.machines.get(peer.name)
    const possibleTexts = files.get(path) ?? new Set([undefined])
    files.set(path, possibleTexts.add(text))
    if (peer === this.laptop) this.used.add(this.features.use)
    if (text && isLean(role)) this.leanTexts.push(text)

    if (hasDirectory(role)) {
      history.event(`${peer.name} ${what}`)
      if (text) disk.write(path, text, { isPrivate: false })
      else disk.remove(path)
      return
    }

    const isDone = await users.run(peer, what, (program) => this.#changeThroughPeer(program, { path, text, isLong }))

    // Normally the set now has two texts, the old and the new one, and a success leaves only the new one. Any further
    // text is from an earlier write that failed but may yet be applied, so all of them stay possible.
    const hasFailedWrites = files.get(path)!.size > 2
    if (isDone && !hasFailedWrites) files.set(path, new Set([text]))
  }

  /** Writes a file on a machine without a directory, or deletes it if there is no `text`. */
  #changeThroughPeer(
    program: PeerProgram,
    { path, text, isLong }: { path: string; text: string | undefined; isLong: boolean },
  ): Promise<unknown> {
    if (!text) return program.call(({ folders }, options) => folders.delete(folderName, path, options))

    const bytes = Buffer.from(text)
    // Long names are uploaded, since S3 would escape them and a mount would refuse them.
    if (isLong) return upload(program, path, bytes)
    if (this.features.use === 'bucket') return saveInBucket(program, path, bytes)
    return saveInMount(program, folderName, path, bytes)
  }

  /** Each user has three files. With the `names` feature, the laptop's third file has the longest possible name. */
  #pickPath(peer: Peer, { isCommit }: { isCommit: boolean }): { path: string; isLong: boolean } {
    const { names: longNames } = this.features
    const numbers = isCommit && longNames ? [1, 2] : [1, 2, 3]
    const number = pick(this.stage.random, numbers)
    const path = `${peer.name}-${number}`
    const isLong = longNames !== undefined && peer === this.laptop && number === 3
    if (!isLong) return { path: `${selectedDirectory}/${path}`, isLong: false }

    this.used.add(longNames)
    return { path: `${selectedDirectory}/${path.padEnd(limits.nameUnitsMax, '文')}`, isLong: true }
  }

  #newText(): string {
    this.#count++
    const length = pick(this.stage.random, [300, 5_000, 20_000])
    return `text ${this.#count} `.padEnd(length, '.')
  }

  /** Performs the action that `roll`, a random number in [0, 1), selects. Most are edits. */
  #act(peer: Peer, roll: number): Promise<unknown> {
    const { secrecy, snapshots, locks, paper } = this.features
    const isPrivate = programOf(peer).folderOf(folder)!.isPrivate

    // Low rolls select the laptop's one-time actions, while any is left. The conversion waits for some content.
    if (peer === this.laptop && roll < rolls.oneTimeBelow) {
      const hasHistory = this.#count > 1
      if (secrecy === 'converted' && !isPrivate && hasHistory) return this.convert()
      if (paper === 'kit' && this.papers.length === 0) return this.print('kit')
      if (paper === 'printed key' && isPrivate && this.papers.length === 0) return this.print('key')
    }

    if (roll > rolls.snapshotAbove) return snapshots ? this.#snapshot(peer, 'snapshots') : this.edit(peer)
    if (roll > rolls.lockAbove && locks) return this.#snapshot(peer, 'locks')
    return this.edit(peer)
  }

  async #snapshot(peer: Peer, feature: 'snapshots' | 'locks'): Promise<void> {
    this.#count++
    const label = `s${this.#count}`
    const files = this.expected([peer])
    const lockMs = feature === 'locks' ? Math.round(peer.run!.clock.nowMs()) + 40 * dayMs : undefined
    const what = lockMs ? `takes the locked snapshot ${label}` : `takes the snapshot ${label}`

    const isDone = await this.stage.users.call(peer, what, async ({ folders }, options) => {
      const { lostFiles } = await folders.snapshot(folderName, label, { ...options, lockMs })
      if (lostFiles) this.incomplete.add(label)
    })
    if (!isDone) return

    this.snapshots.set(label, files)
    this.used.add(feature)

    // Edit afterwards, so that some content exists only in the snapshot.
    await this.edit(peer)
  }
}

/** Shortens `text 7 .......` to `text 7`. */
function withoutPadding(text: string): string {
  return text.split(' .')[0]!
}

export function upload(program: PeerProgram, path: string, bytes: Uint8Array): Promise<unknown> {
  return program.call(({ folders }, options) => folders.put(folderName, path, streamOf(bytes), options))
}

export function saveInBucket(program: PeerProgram, key: string, bytes: Uint8Array): Promise<unknown> {
  const { id } = program.folderOf(folder)!.options
  // The access key must allow writing. It names a private folder by its ID, and a plain one by its name.
  const isWritable = true
  const folders = new Map([
    [id, isWritable],
    [folderName, isWritable],
  ])
  return putObject(program, { bucket: folderName, folders }, key, bytes)
}

// Users of a plain folder that an admin makes private while they work. They keep writing whether or not their machines
// know of the change. The fault `convert` starts the conversion, and ending.ts checks the result.

import { dayMs } from '../../../base/quantities.ts'
import { Block, codecs } from '../../../core/block.ts'
import { FolderMachines, hasDirectory, isLean } from '../peer/machines.ts'
import { type FolderSpec, type Peer, programOf } from '../peer/program.ts'
import type { Shape, Stage } from '../peer/stage.ts'
import { addStorageMachines } from '../peer/storage-machines.ts'
import type { Workload } from '../peer/users.ts'
import { fork, pick } from '../random.ts'
import { PrivateBlocks } from '../rights/disks.ts'

/** A marker in every name and file of the folder, by which checks find leaked plaintext. */
export const mark = 'Converted'
export const converted: FolderSpec = { name: `${mark}-folder`, root: '/converted' }
const commonPaths = ['a', 'b', 'd/a']

// Probabilities. Of the steps, 75% edit, 18% collect garbage and 7% take a snapshot.
const stepRoll = { editBelow: 0.75, snapshotFrom: 0.93 }
// Of the edits, 50% write a new path, 40% overwrite a common path and 10% delete one, where the machine can do so.
const editRoll = { newPathBelow: 0.5, deleteAbove: 0.9 }
const chances = { demotion: 0.7, editOnDisk: 0.85, largeFile: 0.15 }

/** Puts the marker in front of every name in a path. */
const marked = (path: string): string => path.replace(/[^/]+/g, (name) => `${mark}-${name}`)

export interface Write {
  readonly name: string
  readonly text: string
  readonly block: Block
  readonly author: Peer
  /** True if the folder was already private on the author's machine at the time of the write. */
  readonly isPrivate: boolean
  isOnDisk: boolean
  isAcknowledged: boolean
  /** True once the block has had three unencrypted copies. */
  wasReplicated: boolean
}

export class ConversionWorkload implements Workload {
  readonly stage: Stage
  readonly machines: FolderMachines
  /** Finds the encrypted blocks on all disks. It `learn`s the folder's keys from the members' ledgers. */
  readonly disks: PrivateBlocks
  readonly writes: Write[] = []
  readonly snapshots: string[] = []
  readonly messages: { to: Peer; bytes: Uint8Array }[] = []
  readonly #options: NonNullable<Shape['conversion']>
  #snapshotCount = 0

  constructor(stage: Stage, options: NonNullable<Shape['conversion']>) {
    this.stage = stage
    this.#options = options
    this.machines = new FolderMachines(fork(stage.random), { folder: converted, roles: options.roles })
    this.disks = new PrivateBlocks(stage.cluster.peers)
  }

  async prepare(first: Peer): Promise<void> {
    const { cluster, random } = this.stage
    const program = programOf(first)
    const others = cluster.peers.slice(1)

    if (this.#options.storageMachines > 0) {
      for (const { peer } of others) {
        if (random.unit() < chances.demotion) await program.peer.role(peer, 'member')
      }
      await addStorageMachines(this.stage, first, this.#options.storageMachines)
    }

    await program.share(converted, this.machines.get(first.name).role, 365 * dayMs)
  }

  started(peer: Peer): void {
    peer.machine.tap = (bytes) => {
      this.messages.push({ to: peer, bytes: bytes.slice() })
    }
  }

  observe(members: readonly Peer[]): void {
    this.machines.open(members)
    for (const peer of members) this.disks.learn(programOf(peer).components.ledger.all())
    this.disks.update()

    // Do not count lean machines towards `wasReplicated`, because they store blocks only temporarily.
    const storingPeers = this.stage.cluster.peers.filter(({ name }) => !isLean(this.machines.get(name).role))
    for (const write of this.writes) {
      const plainCopies = storingPeers.filter(({ disk }) => disk.blocks.holds(write.block.cid)).length
      if (plainCopies >= 3) write.wasReplicated = true
      if (write.wasReplicated) this.#checkCopies(write)
    }
  }

  /** Checks that a write still has three copies, plain or encrypted. */
  #checkCopies(write: Write): void {
    const { cluster, judged } = this.stage
    const { cid } = write.block
    const hasPlainCopy = (peer: Peer): boolean => peer.disk.blocks.holds(cid)
    const hasEncryptedCopy = (peer: Peer): boolean => this.disks.namesOn(peer, cid).length > 0
    const holders = cluster.peers.filter((peer) => hasPlainCopy(peer) || hasEncryptedCopy(peer))

    const sentence = (): string => `${write.name} is only on [${holders.map(({ name }) => name)}]`
    judged.check('plain copies outlast the making of encrypted ones', holders.length >= 3, sentence)
  }

  step(awake: readonly Peer[]): void {
    const { random, users, ledger } = this.stage
    const roll = random.unit()
    if (roll < stepRoll.editBelow) {
      this.edit(pick(random, ledger.members()))
      return
    }
    if (awake.length === 0) return

    const peer = pick(random, awake)
    if (roll >= stepRoll.snapshotFrom && programOf(peer).folderOf(converted)) this.#takeSnapshot(peer)
    else void users.run(peer, 'collects', (program) => program.peer.gc())
  }

  #takeSnapshot(peer: Peer): void {
    this.#snapshotCount++
    const label = `${mark}-${this.#snapshotCount}`

    const taking = this.stage.users.call(peer, `takes the snapshot ${label}`, ({ folders }, options) =>
      folders.snapshot(converted.name, label, options),
    )
    void taking.then((isTaken) => {
      if (isTaken) this.snapshots.push(label)
    })
  }

  /** Makes one random edit. Users also edit a directory while the program is not running. */
  edit(peer: Peer): void {
    const { random } = this.stage
    const { role, disk } = this.machines.get(peer.name)
    const openFolder = peer.run?.clock.asleep ? undefined : peer.run?.program?.folderOf(converted)
    const name = `s${this.writes.length + 1}`
    const roll = random.unit()

    // An edit goes to the directory or through the peer's API. The directory is used only once a scan has reported a
    // change from it. The API needs an open folder.
    const canUseDisk = hasDirectory(role) && disk.checked > 0
    const isOnDisk = canUseDisk && (!openFolder || random.unit() < chances.editOnDisk)
    const canEdit = isOnDisk || openFolder !== undefined
    if (role === 'holder' || !canEdit) return

    // Lean machines always write to a new path, since overwriting could destroy the only copy of a version.
    const isNewPath = roll < editRoll.newPathBelow || (isOnDisk && isLean(role))
    const shortPath = isNewPath ? name : pick(random, commonPaths)

    const isDeletion = roll > editRoll.deleteAbove && isOnDisk && !isNewPath
    if (isDeletion) {
      if (disk.remove(marked(shortPath))) this.#log(peer, `deletes ${shortPath}`)
      return
    }

    const write = this.#newWrite({ name, author: peer, isPrivate: openFolder?.isPrivate === true, isOnDisk })
    this.writes.push(write)
    this.#perform(write, shortPath)
  }

  #newWrite(facts: Pick<Write, 'name' | 'author' | 'isPrivate' | 'isOnDisk'>): Write {
    const length = this.stage.random.unit() < chances.largeFile ? 20_000 : 300
    const text = `${mark} ${facts.name} `.padEnd(length, '.')
    const block = Block.of(codecs.raw, Buffer.from(text))
    return { ...facts, text, block, isAcknowledged: facts.isOnDisk, wasReplicated: false }
  }

  #perform(write: Write, shortPath: string): void {
    const { name, text, block, author } = write
    const path = marked(shortPath)

    if (write.isOnDisk) {
      const { disk } = this.machines.get(author.name)
      // This `isPrivate` is about the file's mode (0600), not about the folder.
      if (disk.write(path, text, { isPrivate: false })) this.#log(author, `writes ${name} to ${shortPath}`)
      return
    }

    void this.stage.users.run(author, `puts ${name} to ${shortPath}`, async (program) => {
      await program.put(converted, path, block.bytes)
      write.isAcknowledged = true
    })
  }

  /** Adds an operation that takes no time to the history. */
  #log(peer: Peer, what: string): void {
    const { history } = this.stage
    history.end(history.begin(peer.name, what))
  }

  /**
   * Makes the folder private, and returns true on success. Only the first machine does this, since two partitioned
   * admins would create two private folders.
   */
  convert(): Promise<boolean> {
    return this.stage.users.call(this.stage.cluster.peers[0]!, 'makes the folder private', ({ folders }, options) =>
      folders.set(converted.name, { ...options, private: true }),
    )
  }
}

// A folder on an in-memory disk, in virtual time. It gets local and remote changes, and its process can crash at any write.

import { textOf } from '../../../src/base/bytes.ts'
import { silentLog } from '../../../src/base/log.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { WorkerLoop } from '../../../src/base/worker.ts'
import { walkDag } from '../../../src/content/files/read/dag.ts'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { isClone } from '../../../src/content/store/block-files.ts'
import { openMemoryStore } from '../../../src/content/store/memory.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import type { Table, TableOperation } from '../../../src/core/ports.ts'
import { isAsidePath } from '../../../src/folders/disk/apply/aside-places.ts'
import { Disk } from '../../../src/folders/disk/disk.ts'
import { FileIndex } from '../../../src/folders/disk/index/file-index.ts'
import type { FolderMode, Item } from '../../../src/folders/types.ts'
import { MemoryFiles } from '../../../src/lab/sim/folders/memory-files.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { MemoryBlocks } from '../../twins/memory-blocks.ts'
import { MemoryTable } from '../../twins/table.ts'
import { contentOf, PlainState } from './state.ts'

export const root = '/photos'

interface Process {
  disk: Disk
  loops: WorkerLoop[]
  end: () => void
}

export class World {
  readonly clock = new VirtualClock()
  readonly files: MemoryFiles
  readonly state: PlainState
  readonly random = seededRandom(1)
  mode: FolderMode = 'both'
  only: string[] | undefined
  lean = false
  /** Further options of the disk. */
  options = {}
  /** The part of the wall time that no other machine has confirmed. */
  unprovenMs = 0
  /** Asked for each write to the table: it fails, as in a full home. */
  refuses: (operations: TableOperation[]) => boolean = () => false
  /** Writes after which the process ends by itself. */
  writesLeft = Number.POSITIVE_INFINITY
  readonly #table = new MemoryTable()
  readonly #store: Awaited<ReturnType<typeof openMemoryStore>>
  readonly #blocks: MemoryDisk
  #process: Process | undefined
  /** Contents of people that nobody but the folder could have destroyed. */
  readonly #resting = new Set<string>()
  readonly #deleted = new Set(['folder'])

  private constructor(store: Awaited<ReturnType<typeof openMemoryStore>>, blocks: MemoryDisk, { homeDisk, quirks }) {
    this.files = new MemoryFiles({ clock: this.clock, ...quirks })
    this.#store = store
    this.#blocks = blocks
    const elsewhere = new MemoryBlocks()
    this.state = new PlainState({
      elsewhere,
      reader: { get: (cid) => (store.has(cid) ? store : elsewhere).get(cid) },
      fetchDag: async (cid) => {
        using lease = store.lease('fetch')
        await using writer = store.writer(lease)
        for await (const block of walkDag(store.has(cid) ? store : elsewhere, [cid])) await writer.put(block)
        await writer.flush()
      },
    })
    this.files.makeFolder(root)
    this.files.makeFolder('/home', homeDisk)
  }

  /** `folds`: its disk takes names for one that differ in case alone. */
  static async open({ homeDisk = 1, canClone = true, folds = false, quirks = {} } = {}): Promise<World> {
    const disk = new MemoryDisk()
    const userFile = (path: string) => world.files.bytesAt(path)
    const world: World = new World(await openMemoryStore({ disk, linksOf, userFile, clones: canClone }), disk, {
      homeDisk,
      quirks: { foldsCase: folds, ...quirks },
    })
    return world
  }

  /** Texts that the store keeps in files of its own, and those that it shares with the user's. */
  get stored(): { own: string[]; shared: string[] } {
    const files = [...this.#blocks.files.values()].map((file) => ({
      ...file,
      text: Buffer.from(file.bytes).toString(),
    }))
    const textsOf = (shares: boolean) => files.filter((file) => isClone(file) === shares).map(({ text }) => text)
    return { own: textsOf(false), shared: textsOf(true) }
  }

  /** The index, for use while no process runs. */
  get index() {
    return new FileIndex(this.#table, 'id')
  }

  get store() {
    return this.#store
  }

  /** A small block rots, and the store finds out. */
  async rot({ cid }: Item): Promise<void> {
    const bytes = this.#blocks.maps.get('inline')!.get(textOf(cid.multihash.bytes)) as Uint8Array
    bytes[0]! ^= 0xff
    await this.#store.get(cid).catch(() => {})
  }

  get disk(): Disk {
    return this.#process!.disk
  }

  get isRunning(): boolean {
    return this.#process !== undefined
  }

  async start(): Promise<void> {
    let isOver = false
    const gate = async () => {
      if (!isOver && this.writesLeft-- > 0) return
      isOver = true
      throw new Error('this process has ended')
    }
    this.state.gate = gate
    this.state.open()
    const table: Table = {
      get: (key) => this.#table.get(key),
      range: (bounds) => this.#table.range(bounds),
      write: async (operations) => {
        await gate()
        if (this.refuses(operations)) throw new Error('the home is full')
        await this.#table.write(operations)
      },
    }
    const { references } = this.#store
    for (const name of ['add', 'forget'])
      references[name] = async (files) => {
        if (files.length > 0) await gate()
        await Object.getPrototypeOf(references)[name].call(references, files)
      }
    const deps = {
      state: this.state,
      store: this.#store,
      table,
      home: '/home',
      replacedFilesPath: '/home',
      log: silentLog,
    }
    const ports = { clock: this.clock, random: this.random, files: this.files.process(gate) }
    const passed = { expiredBeforeMs: (periodMs) => this.clock.nowMs() - this.unprovenMs - periodMs }
    const options = { path: root, mode: this.mode, writer: 'id', only: this.only, lean: this.lean, passed }
    const disk = await Disk.open({ ...deps, ...ports }, { ...options, ...this.options })
    const loops = disk.workers.map((worker) => new WorkerLoop({ worker, clock: this.clock, log: silentLog }))
    for (const loop of loops) loop.start()
    this.#process = {
      disk,
      loops,
      end: () => {
        isOver = true
      },
    }
  }

  /** As kill -9 does, or as a clean stop. */
  async kill({ isClean = false } = {}): Promise<void> {
    const process = this.#process
    this.#process = undefined
    if (!process) return
    if (!isClean) process.end()
    const ended = Promise.all(process.loops.map((loop) => loop.stop())).then(() => process.disk[Symbol.asyncDispose]())
    await this.clock.until(ended.catch(() => {}))
  }

  /** Opens the disk again with other options. */
  async reopen(options: Partial<Pick<World, 'only' | 'lean'>>): Promise<void> {
    await this.kill()
    Object.assign(this, options)
    await this.start()
  }

  /** Somebody saves a file. Every text is another one. */
  save(path: string, text: string): void {
    this.#forget(`${root}/${path}`)
    this.files.put(`${root}/${path}`, Buffer.from(text))
    this.#resting.add(text)
  }

  delete(path: string): void {
    this.#forget(`${root}/${path}`)
    this.files.delete(`${root}/${path}`)
  }

  /** Another machine saves a file. `isAway`: it cannot be asked for it until the returned function is called. */
  async saveElsewhere(
    path: string,
    text: string,
    { isAway = false, ...attributes } = {},
  ): Promise<() => Promise<void>> {
    const block = blockOf(text)
    const giveBack = () => this.state.elsewhere.put(block)
    if (!isAway) await giveBack()
    const bytes = block.bytes.byteLength
    // It takes a while to come here: nobody saves anything at that very moment.
    const mtimeMs = this.clock.nowMs() - 10
    const item: Item = {
      type: 'file',
      cid: block.cid,
      sizeBytes: bytes,
      dagBytes: bytes,
      mode: 0o644,
      mtimeMs,
      ...attributes,
    }
    this.state.elsewhereDone(path, item)
    return giveBack
  }

  /** Time passes until the disk and the state say the same, or for `mostMs`. */
  async rest(mostMs = 3_600_000): Promise<void> {
    for (let at = 0; at < mostMs && !(at > 10_000 && this.isInStep); at += 1_000) await this.clock.advance(1_000)
  }

  get isInStep(): boolean {
    return JSON.stringify(this.onDisk) === JSON.stringify(this.inState)
  }

  get onDisk(): Record<string, string> {
    const paths = this.files.filesBelow(root).filter((path) => !isAsidePath(path))
    return Object.fromEntries(
      paths.map((path) => [path.slice(root.length + 1), nameOf(Buffer.from(this.files.bytesAt(path)!).toString())]),
    )
  }

  get inState(): Record<string, string> {
    const files = [...this.state.live]
      .filter(([, { item }]) => item.type !== 'folder')
      .sort(([a], [b]) => (a < b ? -1 : 1))
    return Object.fromEntries(files.map(([path, { item }]) => [path, contentOf(item)]))
  }

  /** Texts of people that are neither on the disk, nor told, nor moved out of the way. */
  get lost(): string[] {
    const there = new Set(
      [...this.files.filesBelow(root), ...this.files.filesBelow('/home')].map((path) => this.#at(path)),
    )
    return [...this.#resting].filter((text) => !there.has(text) && !this.state.told.has(nameOf(text)))
  }

  /** Content that the disk said was replaced or deleted here, and that nobody has touched. */
  get wronglyEnded(): string[] {
    return [...this.state.ended].filter((content) => !this.#deleted.has(content))
  }

  #forget(path: string): void {
    for (const file of [path, ...this.files.filesBelow(path)]) {
      const text = this.#at(file)
      if (text === undefined) continue
      this.#resting.delete(text)
      this.#deleted.add(nameOf(text))
    }
  }

  #at(path: string): string | undefined {
    const bytes = this.files.bytesAt(path)
    return bytes && Buffer.from(bytes).toString()
  }
}

/** A world whose process runs until the test ends. */
export async function started(context, { mode = 'both', ...options } = {}) {
  const world = await World.open(options)
  world.mode = mode
  await world.start()
  context.after(() => world.kill())
  return world
}

export function textAt(world, path) {
  const bytes = world.files.bytesAt(`${root}/${path}`)
  return bytes && Buffer.from(bytes).toString()
}

function blockOf(text: string): Block {
  return Block.of(codecs.raw, Buffer.from(text))
}

function nameOf(text: string): string {
  return blockOf(text).cid.toString().slice(-8)
}

// Machines with real folder states and disks in memory, in virtual time. They share one store, and exchange states when told to.
import { silentLog } from '../../../src/base/log.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { WorkerLoop } from '../../../src/base/worker.ts'
import { walkDag } from '../../../src/content/files/read/dag.ts'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { openMemoryStore } from '../../../src/content/store/memory.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import { Disk } from '../../../src/folders/disk/disk.ts'
import { historyOf } from '../../../src/folders/map/history.ts'
import { selectionKeeper } from '../../../src/folders/open/selection-keeper.ts'
import { openRows, putOpenRow } from '../../../src/folders/registry/open-rows.ts'
import { readContent, type StateLookup } from '../../../src/folders/state/lookup.ts'
import { planMove } from '../../../src/folders/state/move.ts'
import { SharedState } from '../../../src/folders/state/state.ts'
import { MemoryFiles } from '../../../src/lab/sim/folders/memory-files.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { MemoryTable } from '../../twins/table.ts'

class Member {
  readonly table = new MemoryTable()
  readonly root: string
  state: SharedState
  disk: Disk
  /** Set it before a start to apply the ignore rules of the shared state too. */
  shared: StateLookup | undefined
  #loops: WorkerLoop[] | undefined
  readonly #world
  readonly #policy

  constructor(world, name, { policy, ...options }) {
    this.#policy = policy
    this.#world = world
    this.root = `/${name}`
    this.options = { name, id: name, writer: `${name}~1`, path: this.root, mode: 'both', keepMs: 1, ...options }
    world.files.makeFolder(this.root)
  }

  async start() {
    const { store, clock, files } = this.#world
    if (!this.state) await this.table.write([putOpenRow(this.options)])
    const [options] = openRows(this.table)
    const fetchAll = async (cids, { isKept = true, onLeaf }) => {
      using lease = store.lease('fetch')
      await using writer = store.writer(lease)
      for await (const block of walkDag(store.readable, cids))
        await (isKept ? writer.put(block) : onLeaf?.(block.cid, block))
      await writer.flush()
    }
    const fetcher = {
      session: () => ({ get: (cid) => store.get(cid), fetchAll, [Symbol.asyncDispose]: async () => {} }),
    }
    const deps = {
      store,
      fetcher,
      sources: () => [],
      isSafe: async () => true,
      clock,
      log: silentLog,
      table: this.table,
    }
    this.state ??= await SharedState.open(deps, { ...options, policy: this.#policy })
    const keeper = selectionKeeper(deps, this.state, options)
    const ports = {
      state: this.state,
      files: files.process(),
      random: this.#world.random,
      home: '/home',
      replacedFilesPath: '/home',
    }
    const passed = { expiredBeforeMs: (periodMs) => clock.nowMs() - periodMs }
    this.disk = await Disk.open(
      { ...deps, ...ports },
      { ...options, writer: options.id, keeper, passed, shared: this.shared },
    )
    this.#loops = this.disk.workers.map((worker) => new WorkerLoop({ worker, clock, log: silentLog }))
    for (const loop of this.#loops) loop.start()
  }

  async stop() {
    const loops = this.#loops
    this.#loops = undefined
    const stop = async () => Promise.all(loops.map((loop) => loop.stop())).then(() => this.disk[Symbol.asyncDispose]())
    if (loops) await this.#world.clock.until(stop())
  }

  get only() {
    return openRows(this.table)[0].only
  }

  save(path, text) {
    this.#world.files.put(`${this.root}/${path}`, Buffer.from(text))
  }

  rename(from, to) {
    this.#world.files.makeFoldersAbove(`${this.root}/${to}`)
    this.#world.files.rename(`${this.root}/${from}`, `${this.root}/${to}`)
  }

  /** As `folder mv` does. */
  async move(from, to) {
    const { puts } = await planMove(this.state.nodes, this.state.state.top, {
      from: from.split('/'),
      to: to.split('/'),
    })
    await this.#world.clock.until(this.state.put(puts))
  }

  /** The texts on its disk, by path. */
  get tree() {
    const { files } = this.#world
    const paths = files.filesBelow(this.root)
    return Object.fromEntries(
      paths.map((path) => [path.slice(this.root.length + 1), `${Buffer.from(files.bytesAt(path))}`]),
    )
  }

  /** `path: text`, newest first. */
  async versions(path) {
    const changes = await historyOf(this.state.nodes, this.state.state.top, { most: 100, names: path.split('/') })
    const textOf = (change) => (change.cid ? readContent(this.state, change, {}) : 'deleted')
    return await this.#world.clock.until(Promise.all(changes.map(async (one) => `${one.path}: ${await textOf(one)}`)))
  }

  async hear(other) {
    if (other.state.cid) await this.#world.clock.until(this.state.join(other.state.cid))
  }
}

/** Anna and Ben, who both have `texts`. */
export async function pair(context, texts, { anna: first = {}, ben: second = {}, quirks = {} } = {}) {
  const clock = new VirtualClock()
  const files = new MemoryFiles({ clock, ...quirks })
  const store = await openMemoryStore({ disk: new MemoryDisk(), linksOf, userFile: (path) => files.bytesAt(path) })
  files.makeFolder('/home')
  const world = { clock, files, store, random: seededRandom(1) }
  const [anna, ben] = [new Member(world, 'anna', first), new Member(world, 'ben', second)]
  const rest = () => clock.advance(5_000)
  /** Both merge at the same moment, twice. */
  const sync = async () => {
    for (let round = 0; round < 2; round++) {
      await rest()
      const before = { state: { cid: anna.state.cid } }
      await anna.hear(ben)
      await ben.hear(before)
    }
    await rest()
  }
  for (const [path, text] of Object.entries(texts)) anna.save(path, text)
  await rest()
  for (const member of [anna, ben]) {
    await member.start()
    context.after(() => member.stop())
  }
  await sync()
  /** Starts a further machine with Anna's files. `sync` leaves it out. */
  const add = async (name, options = {}) => {
    const member = new Member(world, name, options)
    await member.start()
    context.after(() => member.stop())
    await member.hear(anna).then(rest)
    return member
  }
  return { ...world, anna, ben, add, rest, sync }
}

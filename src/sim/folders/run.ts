// A folder on several simulated machines, under fault injection: users write, rename and delete at all of them, whether the program
// runs or not, while machines crash, sleep, lose their power, their clocks or each other. In the end all have the same, and every
// text that ever rested in the folder is in it or can be brought back.

import { wantedBetween } from '../../folders/map/differences.ts'
import { Clients } from '../clients.ts'
import type { StartProgram } from '../cluster.ts'
import { Faults } from '../faults.ts'
import { type Finding, History, type OperationBase, storyOf } from '../history.ts'
import { fork, pick } from '../random.ts'
import { Model, type ModelDeps, type RunOptions, type RunResult, runModel } from '../run.ts'
import type { FolderProgram } from './peer.ts'
import { UserDisk, type Writings } from './user-disk.ts'

export type FoldersResult = RunResult<FolderHistory>

interface Operation extends OperationBase {
  line: string
}

class FolderHistory extends History<Operation> {
  did(peer: string, line: string): void {
    this.operations.push({ ...this.begun(), peer, line, outcome: 'done', endMs: this.nowMs })
  }
}

const settleEveryMs = 10_000
/** Everything is told, fetched and written out within this once all is healed. */
const settleLimitMs = 30 * 60_000
const allProven = 'all copies are proven'
const paths = ['a', 'b', 'c.txt', 'd', 'd/a', 'd/b.txt', 'd/e/a', 'E', 'e', '\u00e9']

/** `start` gets the disk of the machine's user, which outlives the program. */
export function runFolders(
  start: (ports: Parameters<StartProgram<FolderProgram>>[0], disk: UserDisk) => Promise<FolderProgram>,
  options: RunOptions,
): Promise<FoldersResult> {
  const disks = new Map<string, UserDisk>()
  const writings: Writings = new Map()
  const diskOf = (name: string) => disks.get(name)!
  return runModel(
    {
      start: (ports) => {
        if (!disks.has(ports.name)) disks.set(ports.name, new UserDisk(ports, writings))
        diskOf(ports.name).attach(ports)
        return start(ports, diskOf(ports.name))
      },
      cluster: { zones: 2 },
      history: (nowMs) => new FolderHistory(nowMs),
      model: (deps) => new FoldersModel(deps, diskOf),
    },
    options,
  )
}

class Users extends Clients<FolderProgram, Operation> {
  readonly #deps: ModelDeps<FolderProgram, FolderHistory>
  readonly #diskOf: (name: string) => UserDisk
  #written = 0

  constructor(deps: ModelDeps<FolderProgram, FolderHistory>, diskOf: (name: string) => UserDisk) {
    super(deps.cluster, { patienceMs: 60_000 })
    this.#deps = deps
    this.#diskOf = diskOf
  }

  step(): void {
    const { random, history } = this.#deps
    const { name } = pick(random, this.cluster.peers)
    const disk = this.#diskOf(name)
    const [chance, path, to] = [random.unit(), pick(random, paths), pick(random, paths)]
    if (chance < 0.6) {
      const text = `text ${++this.#written} of ${name}`
      if (disk.write(path, text, { isPrivate: chance < 0.2 })) history.did(name, `${name} writes '${text}' to ${path}`)
    } else if (chance < 0.8) {
      if (disk.rename(path, to)) history.did(name, `${name} renames ${path} to ${to}`)
    } else if (disk.remove(path)) history.did(name, `${name} deletes ${path}`)
  }

  protected giveUp(): void {}
}

class FoldersModel extends Model<FolderProgram, Operation> {
  /** Some users let the others take in what they do, and some do not. */
  readonly stepMs: number
  readonly clients: Users
  readonly faults: Faults<FolderProgram>
  readonly #history: FolderHistory
  readonly #diskOf: (name: string) => UserDisk
  readonly #opening = new Set<FolderProgram>()

  constructor(deps: ModelDeps<FolderProgram, FolderHistory>, diskOf: (name: string) => UserDisk) {
    super(deps)
    const { cluster, history, random } = deps
    this.stepMs = pick(random, [200, 500, 1_000])
    this.#history = history
    this.#diskOf = diskOf
    this.clients = new Users({ ...deps, random: fork(random) }, diskOf)
    this.faults = new Faults({ cluster, history, random: fork(random), clients: this.clients }, { trouble: 'still' })
  }

  viewOf(program: FolderProgram): string {
    return program.epoch
  }

  /** Whoever has not opened the folder yet does so. */
  look(): void {
    for (const { run } of this.members()) {
      const program = run!.program!
      if (program.folder || this.#opening.has(program)) continue
      this.#opening.add(program)
      void program
        .open()
        .catch(() => {})
        .finally(() => this.#opening.delete(program))
    }
  }

  findingOf({ line }: Operation): Finding {
    return { checker: 'every call ends', sentence: line }
  }

  async judge(): Promise<Finding[]> {
    const { time } = this.cluster
    const untilMs = time.nowMs + settleLimitMs
    for (const { name } of this.cluster.peers)
      this.#history.event(`the disk of ${name}: ${this.#diskOf(name).description}`)
    while (time.nowMs < untilMs && !(await time.until(this.#isSettled(), settleLimitMs))) {
      await time.run(settleEveryMs)
      this.look()
    }
    this.#history.event('the cluster has come to rest')
    for (const { name } of this.members()) {
      const { tree, checked, owed } = this.#diskOf(name)
      this.judged.add('all have the same', tree.size)
      this.judged.add('only changes of users are reported', checked)
      this.judged.add(allProven)
      this.judged.add('no text is lost', [...owed].length)
    }
    return [
      ...this.unfinished(),
      ...this.#invented(),
      ...(await time.until(this.#different(), settleLimitMs)),
      ...(await time.until(this.#unsafe(), settleLimitMs)),
      ...(await time.until(this.#lost(), settleLimitMs)),
    ]
  }

  async #isSettled(): Promise<boolean> {
    if (!this.faults.isIdle || !this.agree()) return false
    const folders = this.members().map(({ run }) => run!.program!.folder)
    const isDone = folders.every((folder) => folder?.state.done === folder?.state.root)
    if (!isDone || (await this.#different()).length > 0 || (await this.#unsafe()).length > 0) return false
    return (await this.#lost({ collects: false })).length === 0
  }

  /** Every machine has the whole folder, so each is a preferred holder and must have proven its copy. */
  async #unsafe(): Promise<Finding[]> {
    const members = this.members()
    const found = members.map(async ({ name, run }): Promise<Finding[]> => {
      const status = await run!.program!.folder?.replication.status()
      if (status?.state === 'safe' && status.copies >= members.length) return []
      return [{ checker: allProven, sentence: `${name} says '${status?.state}' with ${status?.copies} copies` }]
    })
    return (await Promise.all(found)).flat()
  }

  /** Each disk has the shared state, and its status says so. Of two names that a disk takes for one, it has one and reports the other. */
  async #different(): Promise<Finding[]> {
    const roots = new Set(this.members().map(({ run }) => run!.program!.folder?.state.root))
    const sentences = roots.size === 1 && !roots.has(undefined) ? [] : [`there are ${roots.size} states`]
    for (const { name, run } of this.members()) {
      const { folder } = run!.program!
      if (!folder) continue
      const { tree, foldsCase } = this.#diskOf(name)
      const extra = new Set(tree.keys())
      const collides = (path: string): boolean =>
        foldsCase &&
        tree
          .keys()
          .some((other) => `${path}/`.toLowerCase().startsWith(`${other}/`.toLowerCase()) && !path.startsWith(other))
      let lacks = false
      for await (const { path, item } of wantedBetween(folder.state.nodes, undefined, folder.state.state.top)) {
        extra.delete(path)
        if (tree.get(path) === (item?.type === 'folder' ? null : `${item?.cid}`)) continue
        lacks = true
        if (!collides(path)) sentences.push(`${name} ${tree.has(path) ? 'has another' : 'lacks'} ${path}`)
      }
      sentences.push(...extra.values().map((path) => `${name} alone has ${path}`))
      const { missing, why } = folder.disk.status()
      if (lacks !== missing.files > 0 || why)
        sentences.push(`${name} reports ${missing.files} missing files: ${why ?? missing.why}`)
    }
    return sentences.map((sentence) => ({ checker: 'all have the same', sentence }))
  }

  #invented(): Finding[] {
    const checker = 'only changes of users are reported'
    return this.cluster.peers.flatMap(({ name }) => {
      const { inventions, checked } = this.#diskOf(name)
      return (checked === 0 ? ['nothing'] : inventions).map((what) => ({
        checker,
        sentence: `${name} reported ${what}`,
      }))
    })
  }

  async #lost({ collects = true } = {}): Promise<Finding[]> {
    const found: Finding[] = []
    const rested = new Set(this.cluster.peers.flatMap(({ name }) => [...this.#diskOf(name).owed]))
    for (const { name, run } of this.members()) {
      const program = run!.program!
      if (collects) await program.collect()
      const kept = await program.contents()
      for (const text of rested)
        if (!kept.has(text)) found.push({ checker: 'no text is lost', sentence: `${name} has no '${text}'` })
    }
    return found
  }
}

export function foldersStoryOf({ findings, history }: FoldersResult): string[] {
  const lines = history.operations.map(({ startMs, line }) => ({ atMs: startMs, line }))
  return storyOf(findings, history.events, lines)
}

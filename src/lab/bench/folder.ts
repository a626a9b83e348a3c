// Measures how fast two peer processes on this machine synchronize a folder, compared with Syncthing if it is
// installed. A first copy is timed from when the receiver opens the folder, after the sender's scan, until it has all
// files. An edit is timed from the change on one disk until it appears on the other.
import { randomBytes } from 'node:crypto'
import { mkdir, open, readdir, readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { sleep, systemClock } from '../../base/clock.ts'
import { Scope } from '../../base/scope.ts'
import { formatSize } from '../../core/units.ts'
import type { FolderAnswer, FolderCommand } from './folder-role.ts'
import { findProgram } from './others/program.ts'
import { startPair, syncthingName } from './others/syncthing.ts'
import { type BenchOptions, type BenchResult, type Figure, figure, figureBeside, median } from './report.ts'
import { Role } from './role.ts'

/** Two machines that synchronize folders. */
interface Pair {
  /**
   * Opens a folder on machine `at`. Call it for machine 0 first. In potluck, a folder named `lean` is kept only as
   * files, without a second copy in the store.
   */
  open(at: 0 | 1, name: string, path: string): Promise<void>
  /** True once the machine has scanned the folder and is idle. */
  isReady(at: 0 | 1, name: string): Promise<boolean>
}

const pollMs = 5
const smallBytes = 4 << 10
const filesInFolder = 100
/** The number of timed edits per run. Syncthing gets fewer, because it delays each by ten seconds. */
const changeCount = 10

export async function benchFolder(options: BenchOptions): Promise<BenchResult> {
  const { directory, runs, sizeBytes, files, signal, say } = options

  const command = await findProgram('syncthing')
  const hasSyncthing = command !== undefined
  if (!hasSyncthing) say('Syncthing is not installed, so only potluck is measured')
  const syncthingLabel = hasSyncthing ? await syncthingName(command) : ''

  const comparedFigure = (what: string, unit: Figure['unit']): Figure =>
    hasSyncthing ? figureBeside(what, unit, syncthingLabel) : figure(what, unit)
  const figures = {
    many: comparedFigure(`first copy of ${files} files of 4 KiB`, 's'),
    large: comparedFigure(`first copy of ${formatSize(sizeBytes)}`, 's'),
    lean: comparedFigure(`first copy of ${formatSize(sizeBytes)}, lean on both machines`, 's'),
    change: comparedFigure('a small change is on the other machine after, median of some', 'ms'),
    moved: figure(`moved for one byte overwritten in ${formatSize(sizeBytes)}`, 'MB'),
  }

  for (let run = 0; run < runs; run++) {
    say(`run ${run + 1} of ${runs}`)

    using potluck = new Potluck(signal)
    await potluck.start(join(directory, `potluck-${run}`))
    await measure(potluck, join(directory, `own-${run}`), options, (name, value) => figures[name].values.push(value))

    // `measure` keeps the two copies of each folder in the subdirectories `0` and `1`.
    const path = join(directory, `own-${run}`, 'large', '0', 'file')
    const received = path.replace('/0/', '/1/')
    figures.moved.values.push(await potluck.movedBy(() => flipMiddleByte(path, sizeBytes), received))

    if (!hasSyncthing) continue
    say(`repeating the measurements with ${syncthingLabel}`)
    await using scope = new Scope()
    const pair = await startSyncthingPair(command, join(directory, `syncthing-${run}`), scope)
    await measure(pair, join(directory, `its-${run}`), { ...options, isSlow: true }, (name, value) =>
      figures[name].ceiling!.values.push(value),
    )
  }

  return { bench: 'folder', figures: Object.values(figures) }
}

async function startSyncthingPair(command: string, directory: string, scope: Scope): Promise<Pair> {
  const nodes = await startPair(command, directory, scope)
  const devices = nodes.map(({ id }) => ({ deviceID: id }))

  return {
    async open(at, id, path) {
      await nodes[at].ask('PUT', `config/folders/${id}`, { id, path, devices })
    },
    async isReady(at, id) {
      const { state, localFiles } = await nodes[at].ask('GET', `db/status?folder=${id}`)
      return state === 'idle' && Number(localFiles) > 0
    },
  }
}

async function measure(
  pair: Pair,
  directory: string,
  { files, sizeBytes, signal, isSlow = false }: BenchOptions & { isSlow?: boolean },
  report: (name: 'many' | 'large' | 'lean' | 'change', value: number) => void,
): Promise<void> {
  const smallPaths = Array.from({ length: files }, (_, at) => `${Math.floor(at / filesInFolder)}/${at % filesInFolder}`)
  const workloads = [
    { name: 'many', paths: smallPaths, bytes: smallBytes },
    { name: 'large', paths: ['file'], bytes: sizeBytes },
    { name: 'lean', paths: ['file'], bytes: sizeBytes },
  ] as const

  for (const { name, paths, bytes } of workloads) {
    const roots = rootsOf(directory, name)
    await writeFiles(roots, paths, bytes)
    report(name, await timeFirstCopy(pair, { name, roots, fileCount: paths.length }, signal))
  }

  await until(() => pair.isReady(1, 'many'), signal, 200)
  const editCount = isSlow ? 2 : changeCount
  report('change', median(await timeEdits(directory, editCount, signal)))
}

/** The directories of one folder on the sending and on the receiving machine. */
interface Roots {
  source: string
  target: string
}

function rootsOf(directory: string, name: string): Roots {
  return { source: join(directory, name, '0'), target: join(directory, name, '1') }
}

/** Fills the source with random files, and creates the empty target. */
async function writeFiles({ source, target }: Roots, paths: readonly string[], bytes: number): Promise<void> {
  const parents = new Set(paths.map((path) => join(source, path, '..')))
  for (const parent of parents) await mkdir(parent, { recursive: true })
  await mkdir(target, { recursive: true })
  for (const path of paths) await writeFile(join(source, path), randomBytes(bytes))
}

/** Opens the folder on both machines, and returns the seconds that the second one needs to get all files. */
async function timeFirstCopy(
  pair: Pair,
  { name, roots, fileCount }: { name: string; roots: Roots; fileCount: number },
  signal: AbortSignal,
): Promise<number> {
  await pair.open(0, name, roots.source)
  await until(() => pair.isReady(0, name), signal, 200)

  const startedMs = systemClock.monotonicMs()
  await pair.open(1, name, roots.target)
  // Poll less often for many files, because counting them takes CPU time from the measured processes.
  const everyMs = name === 'many' ? 250 : 25
  await until(async () => (await countOf(roots.target)) >= fileCount, signal, everyMs)
  return (systemClock.monotonicMs() - startedMs) / 1_000
}

/** Replaces one file of the folder `many` repeatedly, and returns the milliseconds that each edit took to arrive. */
async function timeEdits(directory: string, editCount: number, signal: AbortSignal): Promise<number[]> {
  const { source, target } = rootsOf(directory, 'many')
  const delays: number[] = []
  for (let change = 0; change < editCount; change++) {
    await sleep(systemClock, 1_000 + 100 * change, signal)
    const text = `change ${change}`
    await writeFile(join(directory, 'new'), text)

    const startedMs = systemClock.monotonicMs()
    await rename(join(directory, 'new'), join(source, '0', '0'))
    const hasArrived = async () => (await readFile(join(target, '0', '0'), 'utf8').catch(() => '')) === text
    await until(hasArrived, signal, pollMs)
    delays.push(systemClock.monotonicMs() - startedMs)
  }

  return delays
}

/**
 * Counts the files below a directory, except hidden and temporary ones and the file that Syncthing 2 keeps in its
 * marker directory.
 */
export async function countOf(folder: string): Promise<number> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true }).catch(() => [])
  const visible = entries.filter((entry) => entry.isFile() && !/^[.~]/.test(entry.name))
  return visible.filter((entry) => !entry.parentPath.endsWith('.stfolder')).length
}

async function flipMiddleByte(path: string, sizeBytes: number): Promise<void> {
  await using file = await open(path, 'r+')
  const middle = Math.floor(sizeBytes / 2)
  const { buffer } = await file.read(Buffer.alloc(1), 0, 1, middle)
  await file.write(Uint8Array.of(~buffer.readUInt8()), 0, 1, middle)
}

async function until(holds: () => Promise<boolean>, signal: AbortSignal, everyMs: number): Promise<void> {
  while (!(await holds())) await sleep(systemClock, everyMs, signal)
}

class Potluck implements Pair {
  readonly #signal: AbortSignal
  readonly #roles: [Role<FolderCommand, FolderAnswer>, Role<FolderCommand, FolderAnswer>]

  constructor(signal: AbortSignal) {
    this.#signal = signal
    this.#roles = [new Role('folder-role', signal), new Role('folder-role', signal)]
  }

  async start(directory: string): Promise<void> {
    const { line } = await this.#roles[0].ask({ do: 'start', home: join(directory, 'a') })
    await this.#roles[1].ask({ do: 'start', home: join(directory, 'b'), ...(line !== undefined && { line }) })
  }

  async open(at: 0 | 1, name: string, path: string): Promise<void> {
    await this.#roles[at].ask({ do: at === 0 ? 'share' : 'open', name, path, lean: name === 'lean' })
  }

  async isReady(at: 0 | 1, name: string): Promise<boolean> {
    return (await this.#roles[at].ask({ do: 'look', name })).isInStep === true
  }

  /** The megabytes that the second machine receives from the start of `work` until its file at `path` changes. */
  async movedBy(work: () => Promise<void>, path: string): Promise<number> {
    const received = async () => (await this.#roles[1].ask({ do: 'look', name: 'large' })).receivedBytes ?? 0
    const before = await received()
    const old = await readFile(path)

    await work()
    await until(async () => !(await readFile(path)).equals(old), this.#signal, 200)
    return ((await received()) - before) / 1e6
  }

  [Symbol.dispose](): void {
    for (const role of this.#roles) role[Symbol.dispose]()
  }
}

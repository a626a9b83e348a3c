// Compares the costs of a private and a plain folder: the time from sharing until a second machine has all files, and
// the disk space on a reader and on a holder that does not open the folder. Each folder gets three new processes.
import { mkdir, readdir, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { systemClock } from '../../base/clock.ts'
import { formatSize } from '../../core/units.ts'
import { Machine, waitFor } from './growth/machine.ts'
import { setUpMs, writeTree } from './growth/rows.ts'
import type { BenchOptions, BenchResult, Figure } from './report.ts'

const photoBytes = 3_000_000
const smallBytes = 4_096

interface Cost {
  seconds: number
  readerMb: number
  holderMb: number
}

export async function benchPrivate(options: BenchOptions): Promise<BenchResult> {
  const { directory, runs, sizeBytes, signal, say } = options
  const photos = Math.max(1, Math.round(sizeBytes / photoBytes))
  const workloads = [
    { what: `${photos} photos of ${formatSize(photoBytes)}`, files: photos, fileBytes: photoBytes },
    { what: `${options.files} files of 4 KiB`, files: options.files, fileBytes: smallBytes },
  ]

  const figures: Figure[] = []
  for (const { what, ...tree } of workloads) {
    const source = join(directory, 'source')
    await writeTree(source, { ...tree, signal })

    const costs: Record<'plain' | 'private', Cost[]> = { plain: [], private: [] }
    for (let run = 0; run < runs; run++) {
      say(`${what}: run ${run + 1} of ${runs}`)
      for (const kind of ['plain', 'private'] as const) {
        const workDirectory = join(directory, kind)
        costs[kind].push(
          await measure({ source, workDirectory, files: tree.files, isPrivate: kind === 'private', signal }),
        )
        await rm(workDirectory, { recursive: true, force: true, maxRetries: 5 })
      }
    }

    const figure = (name: string, unit: Figure['unit'], key: keyof Cost): Figure => ({
      what: `${what}: ${name}`,
      unit,
      values: costs.private.map((cost) => cost[key]),
      ceiling: { what: 'a plain folder', values: costs.plain.map((cost) => cost[key]) },
    })
    figures.push(
      figure('from sharing until a second machine has all', 's', 'seconds'),
      figure('the home of that reader', 'MB', 'readerMb'),
      figure('the home of a holder', 'MB', 'holderMb'),
    )

    await rm(source, { recursive: true })
  }

  return { bench: 'private', figures }
}

interface Run {
  source: string
  workDirectory: string
  files: number
  isPrivate: boolean
  signal: AbortSignal
}

async function measure({ source, workDirectory, files, isPrivate, signal }: Run): Promise<Cost> {
  using stack = new DisposableStack()
  const writer = stack.use(new Machine(signal))
  const reader = stack.use(new Machine(signal))
  const holder = stack.use(new Machine(signal))
  const waiting = { everyMs: 100, forMs: setUpMs, signal }

  await writer.ask({ do: 'start', home: join(workDirectory, 'writer') })
  const { line } = await writer.ask({ do: 'invite' })
  await reader.ask({ do: 'start', home: join(workDirectory, 'reader'), line })
  await mkdir(join(workDirectory, 'copy'))

  const startedMs = systemClock.monotonicMs()
  await writer.ask({ do: 'share', path: source, isPrivate })
  const open = () => reader.ask({ do: 'open', path: join(workDirectory, 'copy') }).then(() => undefined, String)
  await waitFor('the second peer to open the folder', open, { ...waiting, everyMs: 20 })
  const copyObstacle = async () => {
    const copied = await filesIn(join(workDirectory, 'copy'))
    return copied.length >= files ? undefined : 'files are missing'
  }
  const everyMs = files > 1_000 ? 250 : 25
  await waitFor('the first copy', copyObstacle, { ...waiting, everyMs })
  const seconds = (systemClock.monotonicMs() - startedMs) / 1_000

  await holder.ask({ do: 'start', home: join(workDirectory, 'holder'), line })
  const proofObstacle = async () => {
    const folder = await reader.folder()
    return folder.safeCopies >= 3 && !folder.isSyncing ? undefined : folder.why
  }
  await waitFor('three proven copies', proofObstacle, { ...waiting, everyMs: 500 })

  return {
    seconds,
    readerMb: await megabytesIn(join(workDirectory, 'reader')),
    holderMb: await megabytesIn(join(workDirectory, 'holder')),
  }
}

/** The paths of all files below a directory, except hidden and temporary ones. */
async function filesIn(directory: string): Promise<string[]> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true }).catch(() => [])
  return entries
    .filter((entry) => entry.isFile() && !/^[.~]/.test(entry.name))
    .map((entry) => join(entry.parentPath, entry.name))
}

/** The disk space allocated to the blocks and the catalog of a home directory. */
async function megabytesIn(home: string): Promise<number> {
  let bytes = 0
  for (const part of ['blocks', 'catalog']) {
    for (const path of await filesIn(join(home, part))) bytes += 512 * (await stat(path)).blocks
  }
  return bytes / 1e6
}

// `bench mount`: compares `potluck mount` with `rclone mount` of the same peer's WebDAV server. Every measurement
// starts new peers, so the mounting peer's caches are cold.
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { platform } from '../../base/platform.ts'
import { Scope } from '../../base/scope.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { potluck } from './launcher.ts'
import { type Mounter, mountPotluck, mountRclone, startPair } from './mount-peers.ts'
import { entryOf, get, type Measured, mountRows, type Row, type Trial } from './mount-rows.ts'
import { findProgram, until } from './others/program.ts'
import type { BenchOptions, BenchResult, Figure } from './report.ts'
import { fill } from './s3.ts'
import { benchBucket } from './s3-clusters.ts'
import { largeFile } from './workload.ts'

type Setting = Omit<Trial, 'pair'>
type Measure = (trial: Trial) => Promise<Measured[]>

export async function benchMount(options: BenchOptions & { rows?: string[] | undefined }): Promise<BenchResult> {
  const rowsByName = mountRows(options.files)
  const { rows = Object.keys(rowsByName), directory, sizeBytes, say } = options

  checkRequest(rows, Object.keys(rowsByName))

  const rclone = await findProgram(process.env.RCLONE, 'rclone')
  if (!rclone) say('rclone is not installed; to compare with it, put rclone on the PATH, or set RCLONE')
  const needsLarge = rows.some((row) => rowsByName[row]!.content === 'large')
  const large = await largeFile(directory, needsLarge ? sizeBytes : 0)

  const figures: Figure[] = []
  for (const name of rows) {
    const row = rowsByName[name]!
    const contenders: Record<string, Measure> = { 'potluck mount': measureThroughMount(mountPotluck, row) }
    if (name === 'read') contenders['potluck get'] = get
    // Skip rclone for `change`: it notices a change only when its directory cache expires, after five minutes.
    if (rclone && name !== 'change')
      contenders['rclone mount'] = measureThroughMount((pair) => mountRclone(rclone, pair), row)

    const setting = { ...options, large, say: (text: string) => say(`${name}: ${text}`) }
    figures.push(...(await compare(setting, row, contenders)))
  }

  return { bench: 'mount', figures }
}

function checkRequest(rows: readonly string[], knownRows: readonly string[]): void {
  const unknown = rows.find((row) => !knownRows.includes(row))
  if (unknown !== undefined) {
    const message = `unknown scenario '${unknown}' in --rows; choose from ${knownRows.join(', ')}`
    throw new NodeError('REQUEST_INVALID', message)
  }
  if (!platform.hasLinuxCalls) throw new NodeError('REQUEST_INVALID', "'bench mount' needs Linux")
}

function measureThroughMount(mounter: Mounter, { measure }: Row): Measure {
  return async (trial) => {
    const mount = await mounter(trial.pair)
    await until('the mount shows the folder', async () => (await readdir(mount)).length > 0)
    return await measure(trial, mount)
  }
}

/** Runs a scenario with each contender. The first gives the main figures, and the others are shown for comparison. */
async function compare(setting: Setting, row: Row, contenders: Record<string, Measure>): Promise<Figure[]> {
  const columns = Object.entries(contenders).map(([what, measure]) => ({ what, measure, runs: [] as Measured[][] }))
  for (let run = 1; run <= setting.runs; run++) {
    for (const { what, measure, runs } of columns) {
      setting.say(`${what}, run ${run} of ${setting.runs}`)
      runs.push(await onNewPeers(setting, row, measure))
    }
  }

  return figuresOf(columns)
}

/** A contender's name, and the measurements of each of its runs. */
interface Column {
  what: string
  runs: Measured[][]
}

/** Every run has the same measurements in the same order, so the first run supplies the names and units. */
function figuresOf(columns: readonly Column[]): Figure[] {
  const [ownColumn, ...otherColumns] = columns as [Column, ...Column[]]
  const valuesOf = ({ runs }: Column, at: number): number[] => runs.map((run) => run[at]!.value)

  return ownColumn.runs[0]!.map(({ what, unit }, at) => ({
    what,
    unit,
    values: valuesOf(ownColumn, at),
    others: otherColumns.map((other) => ({ what: other.what, values: valuesOf(other, at) })),
  }))
}

async function onNewPeers(setting: Setting, { content }: Row, measure: Measure): Promise<Measured[]> {
  await using scope = new Scope()
  const directory = await mkdtemp(join(setting.directory, 'peers-'))
  scope.defer(() => rm(directory, { recursive: true, force: true, maxRetries: 3 }))

  const server = join(directory, 'server')
  const { count, pathOf } = content === 'large' ? { count: 0, pathOf: () => 'large' } : content
  await fill(server, count, setting.signal, pathOf)
  const pair = await startPair(scope, directory, server)
  if (content === 'large') await potluck(server, 'folder', 'put', benchBucket, setting.large, 'large')

  // Wait until the laptop sees the entry that was written last. For `large`, `pathOf` ignores its argument.
  const lastTopEntry = pathOf(count - 1).split('/')[0]!
  const { cid } = (await entryOf(server, lastTopEntry))!
  await until(
    'the laptop lists the folder',
    async () => (await entryOf(pair.laptop, lastTopEntry))?.cid === cid,
    120_000,
  )

  return await measure({ ...setting, pair })
}

// `potluck bench`: measures potluck on this machine against the limits of the hardware and against other programs. The
// benchmarks are in src/lab/bench; this file reads the flags, makes the working directory and prints the results.
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { diskError } from '../../content/files/errors.ts'
import { parseSize, parseTime } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { countBuffersAsHeap } from '../../peer/node/heap.ts'
import type { Context } from '../context.ts'
import { count, define, type Register } from '../define.ts'
import * as help from './bench-help.ts'

/** The number of pins for which `bench repair` measures a coordinator's planning. */
const plannedPins = 100_000

/** The defaults of the flags, for every benchmark but `growth`. */
const commonDefaults = {
  runs: '5',
  size: '256MiB',
  files: '10000',
  folders: '8',
  period: '2m',
  pins: '200',
  pinned: '2GiB',
  budget: '20MB',
}

/** Where a benchmark differs from `commonDefaults`. */
const defaultsByBenchmark: Record<string, Partial<typeof commonDefaults>> = {
  repair: { runs: '1' },
  folder: { runs: '1' },
  work: { runs: '3' },
  mount: { runs: '3', size: '2GB' },
  s3: { size: '64MiB' },
  idle: { files: '1000' },
}

/** Without a name, several benchmarks run, so each runs fewer times. */
const defaultsWithoutName = { runs: '3' }

const growthDefaults = { runs: '5', size: '2GB', files: '100000', conflicts: '10000' }
const growthMillionDefaults = { ...growthDefaults, size: '100MB', files: '1000000', rows: 'start', scales: '100' }

/** The text of each flag, as given or by default. */
type FlagTexts<Defaults> = Defaults & { dir?: string; rows?: string; scales?: string }

export const registerBench: Register = (parent) =>
  define(parent, {
    name: 'bench',
    args: '[name]',
    summary: help.summary,
    flags: help.flags,
    examples: help.examples,
    async action(context, names, flags) {
      if (names[0] === 'growth') await runGrowth(context, flags)
      else await runBenches(context, names, flags)
    },
  })

async function runBenches({ output, signal }: Context, names: string[], flags: Record<string, unknown>): Promise<void> {
  const { document, lines } = await import('../../lab/bench/report.ts')
  const benches = await benchesNamed(names)
  countBuffersAsHeap()

  const ownDefaults = names[0] === undefined ? defaultsWithoutName : defaultsByBenchmark[names[0]]
  const given: FlagTexts<typeof commonDefaults> = { ...commonDefaults, ...ownDefaults, ...flags }
  const workload = parseWorkload(given)
  const say = (sentence: string) => output.say(sentence)

  const directory = await makeDirectory(given.dir ?? tmpdir())
  try {
    for (const [name, bench] of benches) {
      const runs = count('runs', given.runs)
      const work = join(directory, name)
      await mkdir(work)

      const result = await bench({ ...workload, directory: work, runs, signal, say })
      await output.result(document(result), lines(result).join('\n'))
    }
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

function parseWorkload(given: FlagTexts<typeof commonDefaults>) {
  return {
    sizeBytes: parseSize(given.size),
    files: count('files', given.files),
    folders: count('folders', given.folders),
    periodMs: parseTime(given.period),
    pins: count('pins', given.pins),
    pinnedBytes: parseSize(given.pinned),
    budget: parseSize(given.budget),
    plannedPins,
    rows: given.rows?.split(',').map((row) => row.trim()),
  }
}

function makeDirectory(parent: string): Promise<string> {
  return mkdtemp(join(resolve(parent), 'potluck-bench-')).catch((error: unknown) => {
    throw diskError(error, 'write', parent)
  })
}

async function runGrowth({ output, signal }: Context, flags: Record<string, unknown>): Promise<void> {
  const { benchGrowth, growthLines } = await import('../../lab/bench/growth/growth.ts')

  const defaults = flags.million ? growthMillionDefaults : growthDefaults
  const given: FlagTexts<typeof growthDefaults> = { ...defaults, ...flags }
  const options = {
    files: count('files', given.files),
    sizeBytes: parseSize(given.size),
    edits: count('runs', given.runs),
    conflicts: given.conflicts === '0' ? 0 : count('conflicts', given.conflicts),
    isPrivate: flags.private === true,
    rows: given.rows?.split(',').map((row) => row.trim()),
    scales: given.scales?.split(',').map((scale) => count('scales', scale)),
  }

  const directory = await makeDirectory(given.dir ?? tmpdir())
  try {
    const result = await benchGrowth({ ...options, directory, signal, say: (sentence) => output.say(sentence) })
    await output.result(result, growthLines(result).join('\n'))
  } finally {
    await rm(directory, { recursive: true, force: true, maxRetries: 5 })
  }
}

/** Returns the named benchmark. Without a name, returns the default benchmarks. */
async function benchesNamed([name]: string[]) {
  const { benchAdd } = await import('../../lab/bench/add.ts')
  const { benchCompare, benchEtcd } = await import('../../lab/bench/compare.ts')
  const { benchFetch } = await import('../../lab/bench/fetch.ts')
  const { benchFolder } = await import('../../lab/bench/folder.ts')
  const { benchHttp } = await import('../../lab/bench/http.ts')
  const { benchIdle } = await import('../../lab/bench/idle.ts')
  const { benchLine } = await import('../../lab/bench/line.ts')
  const { benchMount } = await import('../../lab/bench/mount.ts')
  const { benchPrivate } = await import('../../lab/bench/private.ts')
  const { benchReach } = await import('../../lab/bench/reach.ts')
  const { benchRecords } = await import('../../lab/bench/records.ts')
  const { benchRepair } = await import('../../lab/bench/repair.ts')
  const { benchRest } = await import('../../lab/bench/rest.ts')
  const { benchS3 } = await import('../../lab/bench/s3.ts')
  const { benchWork } = await import('../../lab/bench/work.ts')

  const defaultSet = { compare: benchCompare, add: benchAdd, line: benchLine, rest: benchRest }
  if (name === undefined) return Object.entries(defaultSet)

  const all = {
    ...defaultSet,
    fetch: benchFetch,
    records: benchRecords,
    etcd: benchEtcd,
    repair: benchRepair,
    reach: benchReach,
    folder: benchFolder,
    private: benchPrivate,
    http: benchHttp,
    s3: benchS3,
    mount: benchMount,
    idle: benchIdle,
    work: benchWork,
  }
  const found = Object.entries(all).filter(([each]) => each === name)
  if (found.length > 0) return found

  const known = [...Object.keys(all), 'growth'].join(', ')
  throw new NodeError('REQUEST_INVALID', `there is no benchmark '${name}'; there are ${known}`)
}

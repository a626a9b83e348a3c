// `potluck bench`: measures potluck on this machine against the limits of the hardware and against other programs. The
// benchmarks are in src/lab/bench; this file has the flags, the working directory and the output.
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { diskError } from '../../content/files/errors.ts'
import { parseSize, parseTime } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { countBuffersAsHeap } from '../../peer/node/heap.ts'
import type { Context } from '../context.ts'
import { count, define, type Register } from '../define.ts'

/** The number of pins for which `bench repair` measures a coordinator's planning. */
const plannedPins = 100_000

const defaultRuns: Record<string, string> = { repair: '1', folder: '1', mount: '3', work: '3' }
const defaultSizes: Record<string, string> = { s3: '64MiB', mount: '2GB' }

const examples = [
  'potluck bench',
  'potluck bench add',
  'potluck bench fetch',
  'potluck bench records',
  'potluck bench repair',
  'potluck bench reach',
  'potluck bench folder',
  'potluck bench http',
  'potluck bench s3 --files 1000000',
  'potluck bench mount --rows seek,read --size 500MB',
  'potluck bench growth --files 10000 --size 200MB --rows edit,gc',
  'potluck bench growth --million',
  'potluck bench add --size 4GiB --runs 1 --dir /mnt/disk',
]

export const registerBench: Register = (parent) =>
  define(parent, {
    name: 'bench',
    args: '[name]',
    summary:
      "run benchmarks: 'compare' (against rsync, Syncthing, Kubo and etcd, if installed), 'add' (importing files), 'line' (a slow link with latency) and 'rest' (an idle peer) run by default; the others are 'fetch' (two processes), 'records' (three members), 'etcd' (only the records of 'compare'), 'repair' (five members), 'reach' (relays), 'folder' (sync, against Syncthing), 'private' (a private folder, against a plain one), 'http' (the gateway, against nginx), 's3' (three members, against MinIO and Garage), 'mount' (against rclone), 'idle' (three members with quiet folders), 'work' (saves, a rename and a restart on three members) and 'growth' (costs at 1, 10 and 100 times the size)",
    flags: [
      [
        '--runs <count>',
        'number of runs; medians are shown (default 5; 3 without a name and for mount and work; 1 for repair and folder); growth: edits per size',
      ],
      [
        '--size <size>',
        'size of the large file (default 256MiB; s3: 64MiB; mount: 2GB); growth: of the largest folder (default 2GB)',
      ],
      [
        '--files <count>',
        'number of 4 KiB files (default 10000; idle: 1000); s3: of objects in the listed bucket; mount: of listed files, with a tenth as many written and ten times as many for memory; growth: of files in the largest folder (default 100000)',
      ],
      ['--pins <count>', 'repair: number of pins stored while members are killed (default 200)'],
      ['--pinned <size>', 'repair: total size of the pins (default 2GiB)'],
      ['--budget <size>', 'repair: bytes per second that each member may copy while clients read (default 20MB)'],
      ['--folders <count>', 'idle: number of folders (default 8)'],
      ['--period <time>', 'idle, work: length of the initial idle period and of each run (default 2m)'],
      [
        '--rows <names>',
        'growth: any of edit,start,gc,add,file,deep,locked; s3: any of small,large,listing,rclone; mount: any of seek,read,list,write,memory,change; work: any of plain,private,lean,holder (default: all but rclone)',
      ],
      ['--scales <numbers>', 'growth: any of 1,10,100 (default: all)'],
      ['--conflicts <count>', 'growth: repeat the edit with this many conflicts; 0 skips that (default 10000)'],
      ['--private', 'growth: use a private folder for edit, file and deep'],
      ['--million', 'growth: measure only the start of one peer with 1,000,000 files of 100 bytes'],
      ['--dir <path>', 'directory for the test data (default: the temporary directory)'],
    ],
    examples,
    async action(context, names, flags) {
      if (names[0] === 'growth') await growth(context, flags)
      else await runBenches(context, names, flags)
    },
  })

async function runBenches({ output, signal }: Context, names: string[], flags: Record<string, unknown>): Promise<void> {
  const { document, lines } = await import('../../lab/bench/report.ts')
  const benches = await benchesNamed(names)
  countBuffersAsHeap()

  const given = flags as Record<string, string | undefined>
  const sizes = sizesOf(names[0] ?? '', given)
  const usualRuns = benches.length > 1 ? '3' : '5'
  const say = (sentence: string) => output.say(sentence)

  const directory = await makeDirectory(given.dir ?? tmpdir())
  try {
    for (const [name, bench] of benches) {
      const runs = count('runs', given.runs ?? defaultRuns[name] ?? usualRuns)
      const work = join(directory, name)
      await mkdir(work)

      const result = await bench({ ...sizes, directory: work, runs, signal, say })
      await output.result(document(result), lines(result).join('\n'))
    }
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

/** The sizes that the flags give, with the defaults of the benchmark `name`. */
function sizesOf(name: string, given: Record<string, string | undefined>) {
  const defaultFiles = name === 'idle' ? '1000' : '10000'

  return {
    sizeBytes: parseSize(given.size ?? defaultSizes[name] ?? '256MiB'),
    files: count('files', given.files ?? defaultFiles),
    folders: count('folders', given.folders ?? '8'),
    periodMs: parseTime(given.period ?? '2m'),
    pins: count('pins', given.pins ?? '200'),
    pinnedBytes: parseSize(given.pinned ?? '2GiB'),
    budget: parseSize(given.budget ?? '20MB'),
    plannedPins,
    rows: given.rows?.split(',').map((row) => row.trim()),
  }
}

function makeDirectory(parent: string): Promise<string> {
  return mkdtemp(join(resolve(parent), 'potluck-bench-')).catch((error: unknown) => {
    throw diskError(error, 'write', parent)
  })
}

async function growth({ output, signal }: Context, flags: Record<string, unknown>): Promise<void> {
  const { benchGrowth, growthLines } = await import('../../lab/bench/growth/growth.ts')

  const defaults = flags.million ? { files: '1000000', size: '100MB', rows: 'start', scales: '100' } : {}
  const given = { ...defaults, ...flags } as Record<string, string | undefined>
  const options = {
    files: count('files', given.files ?? '100000'),
    sizeBytes: parseSize(given.size ?? '2GB'),
    edits: count('runs', given.runs ?? '5'),
    conflicts: given.conflicts === '0' ? 0 : count('conflicts', given.conflicts ?? '10000'),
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

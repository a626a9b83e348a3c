// The help of `potluck bench`: its benchmarks, flags and examples.
// The defaults that these texts name are set in bench.ts.

const defaultBenchmarks = {
  compare: 'against rsync, Syncthing, Kubo and etcd, if installed',
  add: 'importing files',
  line: 'a slow link with latency',
  rest: 'an idle peer',
}

const otherBenchmarks = {
  fetch: 'two processes',
  records: 'three members',
  etcd: "only the records of 'compare'",
  repair: 'five members',
  reach: 'relays',
  folder: 'sync, against Syncthing',
  private: 'a private folder, against a plain one',
  http: 'the gateway, against nginx',
  s3: 'three members, against MinIO and Garage',
  mount: 'against rclone',
  idle: 'three members with quiet folders',
  work: 'saves, a rename and a restart on three members',
  growth: 'costs at 1, 10 and 100 times the size',
}

/** Formats a text such as `'add' (importing files), 'reach' (relays) and 'rest' (an idle peer)`. */
function listed(benchmarks: Record<string, string>): string {
  const entries = Object.entries(benchmarks).map(([name, about]) => `'${name}' (${about})`)
  return `${entries.slice(0, -1).join(', ')} and ${entries.at(-1)}`
}

export const summary = `run benchmarks: ${listed(defaultBenchmarks)} run by default; the others are ${listed(otherBenchmarks)}`

/** Joins the meanings that one flag has for different benchmarks. */
function byBenchmark(...meanings: string[]): string {
  return meanings.join('; ')
}

export const flags: [flag: string, explain: string][] = [
  [
    '--runs <count>',
    byBenchmark(
      'number of runs; medians are shown (default 5; 3 without a name and for mount and work; 1 for repair and folder)',
      'growth: edits per size',
    ),
  ],
  [
    '--size <size>',
    byBenchmark(
      'size of the large file (default 256MiB; s3: 64MiB; mount: 2GB)',
      'growth: of the largest folder (default 2GB)',
    ),
  ],
  [
    '--files <count>',
    byBenchmark(
      'number of 4 KiB files (default 10000; idle: 1000)',
      's3: of objects in the listed bucket',
      'mount: of listed files, with a tenth as many written and ten times as many for memory',
      'growth: of files in the largest folder (default 100000)',
    ),
  ],
  ['--pins <count>', 'repair: number of pins stored while members are killed (default 200)'],
  ['--pinned <size>', 'repair: total size of the pins (default 2GiB)'],
  ['--budget <size>', 'repair: bytes per second that each member may copy while clients read (default 20MB)'],
  ['--folders <count>', 'idle: number of folders (default 8)'],
  ['--period <time>', 'idle, work: length of the initial idle period and of each run (default 2m)'],
  [
    '--rows <names>',
    byBenchmark(
      'growth: any of edit,start,gc,add,file,deep,locked',
      's3: any of small,large,listing,rclone',
      'mount: any of seek,read,list,write,memory,change',
      'work: any of plain,private,lean,holder (default: all but rclone)',
    ),
  ],
  ['--scales <numbers>', 'growth: any of 1,10,100 (default: all)'],
  ['--conflicts <count>', 'growth: repeat the edit with this many conflicts; 0 skips that (default 10000)'],
  ['--private', 'growth: use a private folder for edit, file and deep'],
  ['--million', 'growth: measure only the start of one peer with 1,000,000 files of 100 bytes'],
  ['--dir <path>', 'directory for the test data (default: the temporary directory)'],
]

export const examples = [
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

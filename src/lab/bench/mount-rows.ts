// The scenarios ("rows") of `bench mount`. Each verifies the bytes that it reads or writes, or the number of files
// listed.
import { randomBytes } from 'node:crypto'
import { mkdir, open, readFile, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { FolderEntry } from '../../api/folder-files.ts'
import { sleep, systemClock } from '../../base/clock.ts'
import { formatSize } from '../../core/units.ts'
import { potluck } from './launcher.ts'
import { call, megabytesOf, type Pair, sharedMegabytesOf } from './mount-peers.ts'
import { run, secondsOf, until } from './others/program.ts'
import type { BenchOptions, Figure } from './report.ts'
import { benchBucket as name } from './s3-clusters.ts'

const seekBytes = 1 << 20
const smallBytes = 4_096
const quietMs = 1_000
const pollMs = 50
const patienceMs = 600_000
const changesTimed = 5

export type Measured = Pick<Figure, 'what' | 'unit'> & { value: number }

/** `large` is the path of the original of the folder's large file. */
export type Trial = BenchOptions & { pair: Pair; large: string }

export interface Row {
  /** What the folder has at first: the large file, or small files. */
  content: 'large' | { count: number; pathOf: (index: number) => string }
  measure: (trial: Trial, mount: string) => Promise<Measured[]>
}

export function mountRows(files: number): Record<string, Row> {
  const flat = (count: number): Row['content'] => ({ count, pathOf: (index) => `files/file-${index}` })
  const pathOf = (index: number): string => `${Math.floor(index / 1_000)}/file-${index}`
  return {
    seek: { content: 'large', measure: seek },
    read: { content: 'large', measure: read },
    list: { content: flat(files), measure: list },
    write: { content: flat(1), measure: (trial, mount) => write(trial, mount, Math.ceil(files / 10)) },
    memory: { content: { count: files * 10, pathOf }, measure: (trial, mount) => walk(trial, mount, files * 10) },
    change: { content: flat(1), measure: change },
  }
}

export async function entryOf(home: string, file: string): Promise<FolderEntry | undefined> {
  const { entries } = await call<{ entries: FolderEntry[] }>(home, 'folder/browse', { name })
  return entries.find((entry) => entry.name === file)
}

/** Measures the bytes fetched for one read in the middle of a file. It waits until all read-ahead has arrived. */
async function seek({ pair, large, sizeBytes, signal }: Trial, mount: string): Promise<Measured[]> {
  const receivedBytes = async (): Promise<number> =>
    (await call<{ bytesReceived: number }>(pair.laptop, 'status')).bytesReceived
  const before = await receivedBytes()

  await using original = await open(large)
  await using file = await open(join(mount, 'large'))
  const range = { position: Math.floor(sizeBytes / 2) }
  const { buffer } = await file.read(Buffer.alloc(seekBytes), range)
  const { buffer: expected } = await original.read(Buffer.alloc(seekBytes), range)
  if (!buffer.equals(expected)) throw new Error('the mount returned the wrong content')

  let after: number
  do {
    after = await receivedBytes()
    await sleep(systemClock, quietMs, signal)
  } while (after !== (await receivedBytes()))

  const what = `fetched for 1 MiB from the middle of ${formatSize(sizeBytes)}`
  return [{ what, unit: 'MB', value: (after - before) / 1e6 }]
}

/**
 * Times a sequential read. The time includes the comparison with the original, because comparing in a second pass would
 * not verify the bytes that the timed read returned.
 */
async function read({ large, sizeBytes, signal }: Trial, mount: string): Promise<Measured[]> {
  return readRate(sizeBytes, await secondsOf(() => requireSame(large, join(mount, 'large'), signal)))
}

/** The baseline for `read`. It uses the API, so that the CLI's startup time is not counted. */
export async function get({ pair, large, sizeBytes, signal }: Trial): Promise<Measured[]> {
  const ref = (await entryOf(pair.laptop, 'large'))!.cid
  const path = join(pair.directory, 'fetched')
  const seconds = await secondsOf(() => call(pair.laptop, 'get', { ref, output: path }))
  await requireSame(large, path, signal)
  return readRate(sizeBytes, seconds)
}

function readRate(sizeBytes: number, seconds: number): Measured[] {
  const what = `sequential read of ${formatSize(sizeBytes)} from another peer`
  return [{ what, unit: 'MB/s', value: sizeBytes / 1e6 / seconds }]
}

async function requireSame(original: string, copy: string, signal: AbortSignal): Promise<void> {
  await using expected = await open(original)
  await using actual = await open(copy)
  const expectedBuffer = Buffer.alloc(seekBytes)
  const actualBuffer = Buffer.alloc(seekBytes)

  for (;;) {
    signal.throwIfAborted()
    const [wanted, got] = await Promise.all([expected.read(expectedBuffer), actual.read(actualBuffer)])
    if (wanted.bytesRead !== got.bytesRead || !expectedBuffer.equals(actualBuffer))
      throw new Error(`${copy} has the wrong content`)
    if (wanted.bytesRead === 0) return
  }
}

/** Runs a listing command such as `ls -l`, and throws unless it prints `count` regular files. */
async function requireFiles(count: number, command: string, args: string[], signal: AbortSignal): Promise<void> {
  const env = { ...process.env, LC_ALL: 'C' }
  const { stdout } = await run(command, args, { env, signal, maxBuffer: Number.POSITIVE_INFINITY })
  // In a long listing, the line of a readable regular file starts with `-r`.
  const found = stdout.match(/^-r/gm)?.length ?? 0
  if (found !== count) throw new Error(`${command} found ${found} of ${count} files`)
}

async function list({ files, signal }: Trial, mount: string): Promise<Measured[]> {
  const value = await secondsOf(() => requireFiles(files, 'ls', ['-l', join(mount, 'files')], signal))
  return [{ what: `first ls -l of ${files} entries`, unit: 's', value }]
}

async function write({ pair, signal }: Trial, mount: string, count: number): Promise<Measured[]> {
  const contents = Array.from({ length: count }, () => randomBytes(smallBytes))
  await mkdir(join(mount, 'new'))

  const closedSeconds = await secondsOf(async () => {
    for (const [index, bytes] of contents.entries()) await writeFile(join(mount, `new/${index}`), bytes, { signal })
  })

  const isShared = async (): Promise<boolean> => {
    // On an abort, end the polling. The abort is thrown after it.
    if (signal.aborted) return true

    const entry = await entryOf(pair.laptop, 'new')
    if (entry?.size === count * smallBytes) return true

    await sleep(systemClock, pollMs)
    return false
  }
  const sharedSeconds =
    closedSeconds + (await secondsOf(() => until('all files are in the folder', isShared, patienceMs)))
  signal.throwIfAborted()

  const copy = join(pair.directory, 'fetched')
  const written = await entryOf(pair.laptop, 'new')
  await potluck(pair.laptop, 'get', written!.cid!, '-o', copy)
  for (const [index, bytes] of contents.entries()) {
    const fetched = await readFile(join(copy, String(index)))
    if (!bytes.equals(fetched)) throw new Error(`new/${index} has the wrong content`)
  }

  return [
    { what: `writing ${count} files of 4 KiB, until the last close`, unit: 's', value: closedSeconds },
    { what: `writing ${count} files of 4 KiB, until all are in the folder`, unit: 's', value: sharedSeconds },
  ]
}

async function walk({ pair, signal }: Trial, mount: string, count: number): Promise<Measured[]> {
  const value = await secondsOf(() => requireFiles(count, 'ls', ['-lR', mount], signal))
  return [
    { what: `ls -lR of ${count} files`, unit: 's', value },
    {
      what: 'resident memory of peer and mount, sum of the peaks',
      unit: 'MB',
      value: await megabytesOf(pair, 'VmHWM'),
    },
    {
      what: 'the same with their shared runtime counted once',
      unit: 'MB',
      value: (await megabytesOf(pair, 'VmHWM')) - (await sharedMegabytesOf(pair)),
    },
    { what: 'resident memory of peer and mount afterwards', unit: 'MB', value: await megabytesOf(pair, 'VmRSS') },
  ]
}

/** Times how soon a remote change appears, in the worst case: the kernel has just cached the file's attributes. */
async function change({ pair, signal }: Trial, mount: string): Promise<Measured[]> {
  const file = 'files/file-0'
  const times = [] as number[]
  const path = join(mount, file)
  await stat(path)

  for (let index = 0; index < changesTimed; index++) {
    const bytes = randomBytes(smallBytes + index)
    await call(pair.server, `folder/put?${new URLSearchParams({ name, file })}`, bytes)
    const hasAppeared = async () => (await stat(path)).size === bytes.length
    times.push(await secondsOf(() => until('the change appears', hasAppeared)))
    if (!bytes.equals(await readFile(path, { signal }))) throw new Error(`${file} has the wrong content`)
  }

  return [
    {
      what: `until another machine's change appears, slowest of ${changesTimed}`,
      unit: 's',
      value: Math.max(...times),
    },
  ]
}

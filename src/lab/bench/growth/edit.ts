// The cost of a 4 KiB edit in a folder that three peers have open, from the write until three copies are proven. It
// includes the status requests that detect the end, so the CPU time of one status request is also reported.
// `waitFor` polls an "obstacle" function, which returns the reason to keep waiting, or undefined when the wait is over.
import { randomBytes } from 'node:crypto'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { sleep, systemClock } from '../../../base/clock.ts'
import { secondsOf } from '../others/program.ts'
import { median } from '../report.ts'
import { Machine, type Usage, usageDuring, waitFor } from './machine.ts'
import { editBytes, editFile, type Measurement, pathOf, type RowOptions, setUpMs, writeTree } from './rows.ts'

const copies = 3
const editMs = 300_000
/** The pause between edits, so that each is measured on idle peers. */
const restMs = 3_000
/** The peers count as idle if together they read less than this during `restMs`. */
const idleBytes = 2e6

export interface Cluster {
  machines: Machine[]
  /** The folder's directory on each machine. */
  roots: string[]
}

interface Edit {
  usages: Usage[]
  seconds: number
  storedBytes: number[]
}

export async function measureEdit(options: RowOptions): Promise<Measurement[]> {
  const { directory, files, conflicts, signal, say } = options
  using stack = new DisposableStack()
  const machines = Array.from({ length: copies }, () => stack.use(new Machine(signal)))
  const cluster = { machines, roots: machines.map((_, at) => join(directory, `folder-${at}`)) }

  await writeTree(cluster.roots[0]!, options)
  say('copying the folder to three peers')
  await share(cluster, options)
  await waitUntilSafe(cluster, files, signal)
  const firstCopy = memoryMeasurement('first copy', machines)

  say('editing')
  const plain = await measureEdits('edit', cluster, options)
  if (conflicts === 0) return [firstCopy, ...plain]

  say(`making ${conflicts} conflicts`)
  await makeConflicts(cluster, options)
  await waitUntilSafe(cluster, files + 2 * conflicts, signal)
  say('editing again, now that the folder has conflicts')
  const besideConflicts = await measureEdits('edit beside conflicts', cluster, options)
  return [firstCopy, ...plain, ...besideConflicts]
}

export async function share({ machines, roots }: Cluster, { directory, isPrivate, signal }: RowOptions): Promise<void> {
  let line: string | undefined
  for (const [at, machine] of machines.entries()) {
    await machine.ask({ do: 'start', home: join(directory, `home-${at}`), line, copies: machines.length })
    line ??= (await machine.ask({ do: 'invite' })).line
  }

  await machines[0]!.ask({ do: 'share', path: roots[0]!, isPrivate })
  for (let at = 1; at < machines.length; at++) {
    await mkdir(roots[at]!)
    const open = () => machines[at]!.ask({ do: 'open', path: roots[at]! }).then(() => undefined, String)
    await waitFor('another peer to open the folder', open, { everyMs: 500, forMs: editMs, signal })
  }
}

export function waitUntilSafe({ machines }: Cluster, files: number, signal: AbortSignal): Promise<void> {
  const obstacle = async () => {
    const folders = await Promise.all(machines.map((machine) => machine.folder()))
    const first = folders[0]!
    const isDone = folders.every((folder) => folder.files >= files && !folder.isSyncing && folder.cid === first.cid)
    if (isDone && first.safeCopies >= machines.length) return undefined

    return folders.map((folder) => `${folder.files} of ${files} files, ${folder.why}`).join('; ')
  }
  return waitFor('a proven copy on each peer', obstacle, { everyMs: 2_000, forMs: setUpMs, signal })
}

/**
 * Two machines write different content to the same paths while one of them has the folder paused. One conflict is in
 * the directory of the edited file.
 */
async function makeConflicts({ machines, roots }: Cluster, { conflicts, signal }: RowOptions): Promise<void> {
  await machines[1]!.ask({ do: 'pause' })
  for (const root of roots.slice(0, 2)) {
    await writeFile(join(root, `${pathOf(0)}-conflict`), randomBytes(100))
    await writeTree(join(root, 'conflicts'), { files: conflicts - 1, fileBytes: 100, signal })
  }
  await machines[1]!.ask({ do: 'resume' })
}

async function measureEdits(name: string, cluster: Cluster, options: RowOptions): Promise<Measurement[]> {
  const { machines } = cluster
  const edits: Edit[] = []

  // Collect garbage now: the setup has written enough to trigger a collection during the measured edits.
  for (const machine of machines) await machine.ask({ do: 'gc' })
  for (const machine of machines) machine.takePeakBytes()

  let statusRequests = 0
  const allUsages = await usageDuring(machines, async () => {
    for (let index = 0; index < options.edits; index++) {
      await untilIdle(machines, options)
      edits.push(await edit(cluster, options, () => statusRequests++))
    }
    await sleep(systemClock, restMs, options.signal)
  })
  const statusUsages = await usageDuring(machines, () => machines[0]!.folder())

  return [
    ...costsOf(name, edits, options),
    { what: `${name}: time until proven`, unit: 's', value: median(edits.map(({ seconds }) => seconds)) },
    { what: `${name}: status requests per edit`, unit: '', value: statusRequests / edits.length },
    { what: `${name}: CPU time of one status request`, unit: 'ms', value: sum(statusUsages.map(({ cpuMs }) => cpuMs)) },
    { what: `${name}: garbage collections`, unit: '', value: sum(allUsages.map(({ collections }) => collections)) },
    memoryMeasurement(name, machines),
  ]
}

/** The costs that are measured on each machine. */
function costsOf(name: string, edits: readonly Edit[], { fileBytes }: RowOptions): Measurement[] {
  const kilobytesOf = (key: keyof Usage) => edits.map(({ usages }) => usages.map((usage) => usage[key] / 1e3))
  const cpuTimesMs = edits.map(({ usages }) => usages.map(({ cpuMs }) => cpuMs))

  // Every machine stores the edited block. Subtract its size from the store's growth, so that only metadata counts.
  const contentBytes = Math.min(Math.max(fileBytes, editBytes), 1 << 20)
  const metadataKilobytesOf = (storedBytes: number): number => Math.max(0, storedBytes - contentBytes) / 1e3
  const metadataKilobytes = edits.map(({ storedBytes }) => storedBytes.map(metadataKilobytesOf))

  return [
    { what: `${name}: read from files`, unit: 'kB', ...mediansOf(kilobytesOf('readBytes')) },
    { what: `${name}: sent`, unit: 'kB', ...mediansOf(kilobytesOf('sentBytes')) },
    { what: `${name}: written to files`, unit: 'kB', ...mediansOf(kilobytesOf('writtenBytes')) },
    { what: `${name}: new metadata`, unit: 'kB', ...mediansOf(metadataKilobytes) },
    { what: `${name}: CPU time`, unit: 'ms', ...mediansOf(cpuTimesMs) },
  ]
}

/** Takes one row per edit, with one value per machine. Returns the median of the rows' sums, and of each column. */
function mediansOf(rows: number[][]): { value: number; machines: number[] } {
  const machines = Array.from({ length: copies }, (_, at) => median(rows.map((row) => row[at]!)))
  return { value: median(rows.map(sum)), machines }
}

/** Waits for background work to end. Periodic rehashing and group compaction would inflate the bytes read. */
export function untilIdle(machines: Machine[], { signal, say }: RowOptions): Promise<void> {
  const obstacle = async () => {
    const usages = await usageDuring(machines, () => sleep(systemClock, restMs, signal))
    const readBytes = sum(usages.map((usage) => usage.readBytes))
    if (readBytes < idleBytes) return undefined
    say(`waiting for background work, which read ${Math.round(readBytes / 1e6)} MB without an edit`)
    return 'the peers are busy'
  }
  return waitFor('idle peers', obstacle, { everyMs: 0, forMs: editMs, signal })
}

async function edit({ machines, roots }: Cluster, { signal }: RowOptions, onStatus: () => void): Promise<Edit> {
  const paths = roots.map((root) => join(root, pathOf(0)))
  const storedBytesByMachine = () =>
    Promise.all(machines.map(async (machine) => (await machine.ask({ do: 'storedBytes' })).bytes!))
  const { cid } = await machines[0]!.folder()
  const before = await storedBytesByMachine()

  const deliveryObstacle = async () => {
    const [own, ...others] = await Promise.all(paths.map((path) => readFile(path).catch(() => Buffer.alloc(0))))
    return others.every((bytes) => bytes.equals(own!)) ? undefined : 'the files differ'
  }
  const proofObstacle = async () => {
    onStatus()
    const folder = await machines[0]!.folder()
    return folder.cid !== cid && folder.safeCopies >= copies ? undefined : folder.why
  }

  let seconds = 0
  const usages = await usageDuring(machines, async () => {
    seconds = await secondsOf(async () => {
      await editFile(paths[0]!)
      await waitFor('the edit to arrive', deliveryObstacle, { everyMs: 20, forMs: editMs, signal })
      await waitFor('three proven copies of the edit', proofObstacle, { everyMs: 500, forMs: editMs, signal })
    })
  })

  const after = await storedBytesByMachine()
  return { usages, seconds, storedBytes: after.map((bytes, at) => bytes - before[at]!) }
}

function memoryMeasurement(name: string, machines: Machine[]): Measurement {
  const peaks = machines.map((machine) => machine.takePeakBytes() / 1e6)
  return { what: `${name}: private memory, largest peer`, unit: 'MB', value: Math.max(...peaks), machines: peaks }
}

function sum(values: number[]): number {
  return values.reduce((all, value) => all + value, 0)
}

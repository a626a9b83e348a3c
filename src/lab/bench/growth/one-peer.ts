// The scenarios of `bench growth` that use one peer with a shared folder: a restart, and a garbage collection.
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { systemClock } from '../../../base/clock.ts'
import { sha256 } from '../../../core/block.ts'
import { Machine, type Usage, usageDuring, waitFor } from './machine.ts'
import { editFile, type Measurement, pathOf, type RowOptions, setUpMs, writeTree } from './rows.ts'

/** The unpinned files that the collection deletes. The amount is the same at every scale. */
const garbage = { files: 500, fileBytes: 4_096 }

const editIntervalMs = 1_500

/** A file of the shared folder: its path within the folder (`name`), and on the disk. */
interface FolderFile {
  name: string
  path: string
}

/** Restarts the peer and measures from the creation of its process. */
export async function measureStart(options: RowOptions): Promise<Measurement[]> {
  const { directory, files, signal, say } = options
  const firstScanBytes = await peakBytesOfFirstScan(options)

  say('restarting')
  const name = pathOf(files - 1)
  const file = { name, path: join(directory, 'folder', name) }
  const startedMs = systemClock.monotonicMs()
  const startedAtMs = systemClock.nowMs()
  const elapsedSeconds = () => (systemClock.monotonicMs() - startedMs) / 1_000
  using machine = new Machine(signal)
  await machine.ask({ do: 'start', home: join(directory, 'home') })

  await waitForRead(machine, file, signal)
  const readSeconds = elapsedSeconds()

  await editUntilServed(machine, file, signal)
  const changeSeconds = elapsedSeconds()

  await waitForScan(machine, startedAtMs, signal)
  const scanSeconds = elapsedSeconds()

  const { readBytes, writtenBytes, cpuMs } = await machine.usage()
  return [
    { what: 'first scan: private memory', unit: 'MB', value: firstScanBytes / 1e6 },
    { what: 'start: time until a read is served', unit: 's', value: readSeconds },
    { what: 'start: time until a change is taken', unit: 's', value: changeSeconds },
    { what: 'start: time until the scan has ended', unit: 's', value: scanSeconds },
    { what: 'start and scan: read from files', unit: 'MB', value: readBytes / 1e6 },
    { what: 'start and scan: written to files', unit: 'MB', value: writtenBytes / 1e6 },
    { what: 'start and scan: CPU time', unit: 's', value: cpuMs / 1_000 },
    { what: 'start and scan: private memory', unit: 'MB', value: machine.takePeakBytes() / 1e6 },
  ]
}

/** Shares the folder on a new peer, and stops that peer again. */
async function peakBytesOfFirstScan(options: RowOptions): Promise<number> {
  using machine = new Machine(options.signal)
  await shareTree(machine, options)
  const peakBytes = machine.takePeakBytes()
  await machine.ask({ do: 'stop' })
  return peakBytes
}

async function waitForRead(machine: Machine, file: FolderFile, signal: AbortSignal): Promise<void> {
  const digests = [await digestOf(file.path)]
  const obstacle = () => readObstacle(machine, file, digests)
  await waitFor(`${file.name} to be served`, obstacle, { everyMs: 50, forMs: setUpMs, signal })
}

/** Repeats the edit, because one that is made before its directory is watched would have to wait for the scan. */
async function editUntilServed(machine: Machine, file: FolderFile, signal: AbortSignal): Promise<void> {
  const editedDigests: string[] = []
  let editedAtMs = Number.NEGATIVE_INFINITY

  const obstacle = async () => {
    if (systemClock.monotonicMs() - editedAtMs >= editIntervalMs) {
      editedAtMs = systemClock.monotonicMs()
      await editFile(file.path)
      editedDigests.push(await digestOf(file.path))
    }
    return await readObstacle(machine, file, editedDigests)
  }
  await waitFor(`${file.name} to be served`, obstacle, { everyMs: 50, forMs: setUpMs, signal })
}

/** Reads the file through the peer. Returns undefined if it has one of the digests, and otherwise what is wrong. */
async function readObstacle(
  machine: Machine,
  file: FolderFile,
  digests: readonly string[],
): Promise<string | undefined> {
  try {
    const { digest } = await machine.ask({ do: 'read', file: file.name })
    return digests.includes(digest!) ? undefined : 'the peer serves unexpected content'
  } catch (error) {
    return String(error)
  }
}

async function waitForScan(machine: Machine, sinceMs: number, signal: AbortSignal): Promise<void> {
  const obstacle = async () => {
    const { lastScan, isSyncing, why } = await machine.folder()
    const hasScanned = !isSyncing && lastScan !== null && Date.parse(lastScan) >= sinceMs
    return hasScanned ? undefined : why
  }
  await waitFor('the scan', obstacle, { everyMs: 500, forMs: setUpMs, signal })
}

async function digestOf(path: string): Promise<string> {
  return Buffer.from(sha256(await readFile(path))).toString('hex')
}

export async function measureCollection(options: RowOptions): Promise<Measurement[]> {
  const { directory, signal, say } = options

  using machine = new Machine(signal)
  await shareTree(machine, options)

  say('collecting garbage')
  await writeTree(join(directory, 'garbage'), { ...garbage, signal })
  const { usage, freedBytes } = await collectGarbage(machine, join(directory, 'garbage'))

  return [
    { what: 'gc: garbage deleted', unit: 'kB', value: freedBytes / 1e3 },
    { what: 'gc: written to files', unit: 'kB', value: usage.writtenBytes / 1e3 },
    { what: 'gc: read from files', unit: 'kB', value: usage.readBytes / 1e3 },
    { what: 'gc: CPU time', unit: 'ms', value: usage.cpuMs },
    { what: 'gc: private memory', unit: 'MB', value: machine.takePeakBytes() / 1e6 },
  ]
}

/**
 * Adds `path` without pinning it, and measures the garbage collection that deletes it. Tries up to five times, because
 * an automatic collection may delete the garbage first.
 */
async function collectGarbage(machine: Machine, path: string): Promise<{ usage: Usage; freedBytes: number }> {
  for (let tries = 1; ; tries++) {
    await machine.ask({ do: 'gc' })
    await machine.ask({ do: 'addUnpinned', path })
    // Reset the memory peak.
    machine.takePeakBytes()

    let freedBytes = 0
    const [usage] = await usageDuring([machine], async () => {
      freedBytes = (await machine.ask({ do: 'gc' })).bytes!
    })

    if (freedBytes >= garbage.files * garbage.fileBytes || tries === 5) return { usage: usage!, freedBytes }
  }
}

async function shareTree(machine: Machine, options: RowOptions): Promise<void> {
  const { directory, files, signal, say } = options
  await writeTree(join(directory, 'folder'), options)

  say('sharing the folder on one peer')
  await machine.ask({ do: 'start', home: join(directory, 'home') })
  await machine.ask({ do: 'share', path: join(directory, 'folder') })

  const obstacle = async () => {
    const folder = await machine.folder()
    const isDone = folder.files >= files && !folder.isSyncing && folder.lastScan !== null && !folder.isCopying
    return isDone ? undefined : `${folder.files} of ${files} files, ${folder.why}`
  }
  await waitFor('the first scan', obstacle, { everyMs: 1_000, forMs: setUpMs, signal })
}

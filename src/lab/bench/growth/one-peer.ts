// The scenarios of `bench growth` that use one peer with a shared folder: a restart, and a garbage collection.
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { systemClock } from '../../../base/clock.ts'
import { sha256 } from '../../../core/block.ts'
import { Machine, type Usage, usageDuring, waitFor } from './machine.ts'
import { editFile, type Measurement, pathOf, type RowOptions, setUpMs, writeTree } from './rows.ts'

/** The unpinned files that the collection deletes. The amount is the same at every scale. */
const garbage = { files: 500, fileBytes: 4_096 }

const editIntervalSeconds = 1.5

/** Restarts the peer and measures from the creation of its process. */
export async function measureStart(options: RowOptions): Promise<Measurement[]> {
  const { directory, files, signal, say } = options

  let firstScanBytes: number
  {
    using first = new Machine(signal)
    await shareTree(first, options)
    firstScanBytes = first.takePeakBytes()
    await first.ask({ do: 'stop' })
  }

  say('restarting')
  const file = pathOf(files - 1)
  const path = join(directory, 'folder', file)
  const startedMs = systemClock.monotonicMs()
  const startedAtMs = systemClock.nowMs()
  const elapsedSeconds = () => (systemClock.monotonicMs() - startedMs) / 1_000
  using machine = new Machine(signal)
  await machine.ask({ do: 'start', home: join(directory, 'home') })

  const acceptedDigests = [await digestOf(path)]
  // Reads the file through the peer until it has one of the accepted digests. `waitFor` polls `obstacle` until that
  // returns undefined; a failed read counts as an obstacle.
  const secondsUntilServed = async (beforeRead: () => Promise<void>) => {
    const check = ({ digest }: { digest?: string }) =>
      acceptedDigests.includes(digest!) ? undefined : 'the peer serves unexpected content'
    const obstacle = () => beforeRead().then(() => machine.ask({ do: 'read', file }).then(check, String))
    await waitFor(`${file} to be served`, obstacle, { everyMs: 50, forMs: setUpMs, signal })
    return elapsedSeconds()
  }

  const readSeconds = await secondsUntilServed(async () => {})

  // From now on, accept only edited content.
  acceptedDigests.length = 0
  // Repeat the edit until it is served: one made before its directory is watched would have to wait for the scan.
  let editedAtSeconds = Number.NEGATIVE_INFINITY
  const changeSeconds = await secondsUntilServed(async () => {
    if (elapsedSeconds() - editedAtSeconds < editIntervalSeconds) return
    editedAtSeconds = elapsedSeconds()
    await editFile(path)
    acceptedDigests.push(await digestOf(path))
  })

  const scanObstacle = async () => {
    const { lastScan, isSyncing, why } = await machine.folder()
    const hasScanned = !isSyncing && lastScan !== null && Date.parse(lastScan) >= startedAtMs
    return hasScanned ? undefined : why
  }
  await waitFor('the scan', scanObstacle, { everyMs: 500, forMs: setUpMs, signal })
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

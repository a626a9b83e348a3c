// Limits the concurrent file system calls on each disk other than the system disk. Node.js runs them on a small thread
// pool, and a call to a disk that hangs blocks its thread. Without a limit, one such disk would soon block every
// thread.

import { systemClock } from './clock.ts'
import { Slots } from './slots.ts'
import { awaitingDisk } from './step-progress.ts'

/** The size of the thread pool. launch.js sets it to 16; an application that embeds a peer has 4 by default. */
export const poolThreads: number = Number(process.env.UV_THREADPOOL_SIZE) || 4
const callsMax = Math.max(1, Math.min(4, Math.floor(poolThreads / 2)))

export type DiskCalls = <T>(call: () => Promise<T>) => Promise<T>

export const unbounded: DiskCalls = (call) => awaitingDisk(call())

/**
 * Returns a function that runs at most `callsMax` calls concurrently. Each call must make one system call at a time,
 * and must not wait for another call on the same disk.
 */
export function boundedCalls(): DiskCalls {
  const slots = new Slots(callsMax)
  const inTurn: DiskCalls = async (call) => {
    const giveBack = await slots.take(1)
    return await call().finally(giveBack)
  }

  return (call) => awaitingDisk(inTurn(call))
}

/** Devices by mount point, and the length of the longest mount point. */
let mountTable: { devices: ReadonlyMap<string, string>; lengthMax: number } = { devices: new Map(), lengthMax: 0 }
/**
 * The call limiter of each disk. `waiting`: the number of calls that are queued or running. `sinceMs`: when a call last
 * returned, or when the first call began after the disk was idle.
 */
const byDisk = new Map<string, { calls: DiskCalls; waiting: number; sinceMs: number }>()

export function noteMounts(devices: ReadonlyMap<string, string>): void {
  mountTable = { devices, lengthMax: devices.keys().reduce((most, { length }) => Math.max(most, length), 0) }
}

/** Without a mount table, disks are recognized by their paths: `/Volumes/NAME`, `\\SERVER\SHARE`, and `D:` to `Z:`. */
const otherDiskPrefix = /^(\/Volumes\/[^/]+|\\\\[^\\]+\\[^\\]+|[D-Z]:)/

/**
 * Identifies the file system of an absolute path without accessing it. Empty for the system disk, which needs no bound
 * because nothing runs if it hangs.
 */
export function diskOf(path: string): string {
  const { devices } = mountTable
  if (devices.size === 0) return otherDiskPrefix.exec(path)?.[0] ?? ''

  const device = deviceOf(path)
  const isSystemDisk = device === undefined || device === devices.get('/')
  return isSystemDisk ? '' : device
}

/** The device of the longest mount point above a path, other than `/`. For `/a/b` it tries `/a/b`, and then `/a`. */
function deviceOf(path: string): string | undefined {
  const { devices, lengthMax } = mountTable
  // Prefixes that are longer than every mount point need not be tried.
  const head = `${path.slice(0, lengthMax + 1)}/`

  for (let end = head.length - 1; end > 0; end = head.lastIndexOf('/', end - 1)) {
    const device = devices.get(head.slice(0, end))
    if (device !== undefined) return device
  }
  return undefined
}

/** Runs a file system call within the limit of the path's disk. */
export function onDisk<T>(path: string, call: () => Promise<T>): Promise<T> {
  const disk = diskOf(path)
  if (disk === '') return unbounded(call)

  const state = byDisk.get(disk) ?? { calls: boundedCalls(), waiting: 0, sinceMs: 0 }
  byDisk.set(disk, state)
  if (state.waiting === 0) state.sinceMs = systemClock.monotonicMs()
  state.waiting++

  return state.calls(call).finally(() => {
    state.waiting--
    state.sinceMs = systemClock.monotonicMs()
  })
}

/**
 * How long the disk of a path has had pending calls without completing one. Without a path, the maximum of all disks.
 */
export function silentMs(path?: string): number {
  const disks = path === undefined ? [...byDisk.values()] : [byDisk.get(diskOf(path))]
  const silences = disks.map((disk) => (disk?.waiting ? systemClock.monotonicMs() - disk.sinceMs : 0))

  return Math.max(0, ...silences)
}

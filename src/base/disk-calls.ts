// Bounds the calls that are in flight on one disk. Node.js runs file calls on a small pool of threads, and a call to a disk that hangs
// keeps its thread. Without a bound, one such disk soon has them all.
import { systemClock } from './clock.ts'
import { Slots } from './slots.ts'

/** launch.js gives a peer 16 threads. A program that embeds one has 4 unless it sets this variable. */
const threads = Number(process.env.UV_THREADPOOL_SIZE) || 4
const callsMax = Math.max(1, Math.min(4, Math.floor(threads / 2)))

export type DiskCalls = <T>(call: () => Promise<T>) => Promise<T>

export const unbounded: DiskCalls = (call) => call()

/** A call must make one system call at a time, and must not wait for another call of the same disk. */
export function boundedCalls(): DiskCalls {
  const slots = new Slots(callsMax)
  return async (call) => {
    const giveBack = await slots.take(1)
    return await call().finally(giveBack)
  }
}

/** Devices by mount point, and the length of the longest of those. */
let table: { devices: ReadonlyMap<string, string>; lengthMax: number } = { devices: new Map(), lengthMax: 0 }
/** `sinceMs`: the last answer, or the first call after a time without any. */
const byDisk = new Map<string, { calls: DiskCalls; waiting: number; sinceMs: number }>()

export function noteMounts(devices: ReadonlyMap<string, string>): void {
  table = { devices, lengthMax: devices.keys().reduce((most, { length }) => Math.max(most, length), 0) }
}

/** Names the file system of an absolute path, without touching it. Empty for that of the system, without which nothing runs. */
export function diskOf(path: string): string {
  const { devices, lengthMax } = table
  // Without a table: the volumes of macOS, and the shares and further drives of Windows.
  if (devices.size === 0) return /^(\/Volumes\/[^/]+|\\\\[^\\]+\\[^\\]+|[D-Z]:)/.exec(path)?.[0] ?? ''
  const start = `${path.slice(0, lengthMax + 1)}/`
  for (let end = start.length - 1; end > 0; end = start.lastIndexOf('/', end - 1)) {
    const device = devices.get(start.slice(0, end))
    if (device !== undefined) return device === devices.get('/') ? '' : device
  }
  return ''
}

export function onDisk<T>(path: string, call: () => Promise<T>): Promise<T> {
  const disk = diskOf(path)
  if (disk === '') return call()
  const known = byDisk.get(disk) ?? { calls: boundedCalls(), waiting: 0, sinceMs: 0 }
  byDisk.set(disk, known)
  if (known.waiting++ === 0) known.sinceMs = systemClock.monotonicMs()
  return known.calls(call).finally(() => {
    known.waiting--
    known.sinceMs = systemClock.monotonicMs()
  })
}

/** For how long the disk of a path has kept all its calls waiting. Without a path, the longest of all disks. */
export function silentMs(path?: string): number {
  const all = path === undefined ? [...byDisk.values()] : [byDisk.get(diskOf(path))]
  return Math.max(0, ...all.map((known) => (known?.waiting ? systemClock.monotonicMs() - known.sinceMs : 0)))
}

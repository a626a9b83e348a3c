// Bounds the calls that are in flight on one disk. Node.js runs file calls on a small pool of threads, and a call to a disk that hangs
// keeps its thread. Without a bound, one such disk soon has them all.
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
const byDisk = new Map<string, DiskCalls>()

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
  if (!byDisk.has(disk)) byDisk.set(disk, boundedCalls())
  return byDisk.get(disk)!(call)
}

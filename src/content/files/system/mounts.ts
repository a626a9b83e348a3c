// Reads the mount table, and looks up the properties of a file system by its type. This works only on Linux; elsewhere
// the table is empty and every type is `unknown`.

import { readFileSync, statfsSync } from 'node:fs'
import { readFile, readlink, stat, statfs } from 'node:fs/promises'
import { basename } from 'node:path'
import { noteMounts, onDisk } from '../../../base/disk-calls.ts'
import { platform } from '../../../base/platform.ts'

/**
 * Device numbers as `major:minor`, by mount point. A bind mount is listed although `stat` cannot tell it from a
 * directory.
 */
export async function readMounts(): Promise<ReadonlyMap<string, string>> {
  // Read synchronously: every file save calls this several times, and the kernel answers from memory, faster than a
  // round trip to the thread pool.
  const mountinfo = await Promise.try(() => readFileSync('/proc/self/mountinfo', 'utf8')).catch(() => '')
  const mounts = parseMounts(mountinfo)
  if (mounts.size > 0) noteMounts(mounts)
  return mounts
}

export function parseMounts(mountinfo: string): Map<string, string> {
  const mounts = new Map<string, string>()
  // The kernel writes spaces and other special characters in a mount point as octal escapes, such as `\040`.
  const unescaped = (_: string, octal: string): string => String.fromCharCode(Number.parseInt(octal, 8))
  for (const line of mountinfo.split('\n')) {
    const [, , device, , point] = line.split(' ')
    if (device && point) mounts.set(point.replace(/\\([0-7]{3})/g, unescaped), device)
  }
  return mounts
}

/**
 * An ID that changes when the machine restarts or the device is mounted again. It uses the inode number of the file
 * system's directory in sysfs, which Linux recreates on each mount. Undefined except for ext4, XFS and F2FS.
 */
export async function mountInstanceOf(device: number): Promise<string | undefined> {
  // This is how Linux packs the two numbers into a device number.
  const major = (device >>> 8) & 0xfff
  const minor = (device & 0xff) | ((device >>> 12) & 0xfff00)

  try {
    const name = basename(await readlink(`/sys/dev/block/${major}:${minor}`))
    const { ino } = await Promise.any(['ext4', 'xfs', 'f2fs'].map((type) => stat(`/sys/fs/${type}/${name}`)))
    const bootId = await readFile('/proc/sys/kernel/random/boot_id', 'utf8')
    return `${bootId.trim()} ${ino}`
  } catch {
    return undefined
  }
}

/**
 * The properties of a file system that are looked up by its type, because testing for them would need a remount or a
 * power cut.
 */
export interface FileSystemType {
  type: string
  /** A file keeps its inode number across mounts. */
  stableInodes: boolean
  /** One `syncfs` call makes all its files durable. FUSE accepts the call and ignores it. */
  bulkSync: boolean
  /** Files can be changed and opened without this kernel knowing: on a server, or underneath a FUSE mount. */
  remote: boolean
}

const unknown = { stableInodes: true, bulkSync: false, remote: false }
const local = { ...unknown, bulkSync: true }
const fat = { ...local, stableInodes: false }
const network = { stableInodes: false, bulkSync: false, remote: true }

/** By the magic numbers of statfs(2). */
const types = new Map<number, FileSystemType>([
  [0xef53, { type: 'ext4', ...local }],
  [0x58465342, { type: 'XFS', ...local }],
  [0x9123683e, { type: 'btrfs', ...local }],
  [0xf2f52010, { type: 'F2FS', ...local }],
  [0x01021994, { type: 'tmpfs', ...local }],
  [0x794c7630, { type: 'overlay', ...local }],
  [0x2fc12fc1, { type: 'ZFS', ...unknown }],
  [0x4d44, { type: 'FAT', ...fat }],
  [0x2011bab0, { type: 'exFAT', ...fat }],
  [0x65735546, { type: 'FUSE', ...network }],
  [0x6969, { type: 'NFS', ...network, stableInodes: true }],
  [0x00c36400, { type: 'Ceph', ...network, stableInodes: true }],
  [0xff534d42, { type: 'SMB', ...network }],
  [0xfe534d42, { type: 'SMB', ...network }],
  [0x01021997, { type: '9P', ...network }],
])

export async function fileSystemAt(path: string): Promise<FileSystemType> {
  // If the type cannot be read, it counts as unknown.
  const stats = platform.hasLinuxCalls ? await onDisk(path, () => statfs(path)).catch(() => undefined) : undefined
  // The magic number may be reported as negative; `>>> 0` makes it unsigned.
  const knownType = stats && types.get(stats.type >>> 0)
  return knownType ?? { type: 'unknown', ...unknown }
}

/**
 * True only if the file system's type is known, and is neither a network file system nor FUSE. The call blocks the
 * thread.
 */
export function isLocalDisk(path: string): boolean {
  try {
    return platform.hasLinuxCalls && types.get(statfsSync(path).type >>> 0)?.remote === false
  } catch {
    return false
  }
}

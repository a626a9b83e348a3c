// The differences between operating systems, as named properties. Other code checks the property that it depends on
// instead of reading `process.platform`. Differences between the disks of one machine are probed by
// src/content/files/system/capabilities.ts.

export interface Platform {
  /** The operating system's name, for reports and for pure functions that take the system as an argument. */
  readonly name: NodeJS.Platform
  /** inotify, `syncfs` and the type numbers of `statfs` exist. So does /proc, if it is mounted. */
  readonly hasLinuxCalls: boolean
  /** Permission bits control access. On Windows the bits are only emulated, and access control lists apply. */
  readonly hasModes: boolean
  /** `fsync` fails on a descriptor that is open for reading only. */
  readonly syncNeedsWriteAccess: boolean
  /**
   * A database commit is durable only after an extra flush. lmdb writes its meta page with O_DSYNC, which on macOS
   * leaves the page in the drive's cache.
   */
  readonly commitNeedsFlush: boolean
  /**
   * Node's `fsync` empties the drive's whole cache, whereas the C library's only sends the file's data to the drive.
   */
  readonly syncFlushesDrive: boolean
  /** The system marks files whose content is only in a cloud. */
  readonly hasPlaceholders: boolean
  /** A directory listing shows every reparse point as a symbolic link, including OneDrive's files. */
  readonly listsReparsePointsAsLinks: boolean
  /** A process of a lower priority gets almost no CPU time while others are busy. It may raise its priority again. */
  readonly hasStrictPriorities: boolean
  /** A program that has a file open can prevent others from opening, renaming or deleting it. */
  readonly hasSharingViolations: boolean
  /** `link` on a symbolic link makes a hard link to its target. */
  readonly linkFollowsSymlinks: boolean
  /** A symbolic link is made either for a file or for a directory. */
  readonly hasTypedSymlinks: boolean
  /** Several connections can be dialed from one local port, which hole punching needs. */
  readonly sharesDialPorts: boolean
  /** How to find the files that other programs are using. */
  readonly openFilesFrom: 'proc' | 'lsof' | 'exclusive open'
  /**
   * What a process listens on to show that it is alive. A socket does not work on macOS, where a full backlog cannot be
   * distinguished from a dead process.
   */
  readonly pulse: 'socket' | 'named pipe' | 'none'
  /** The longest path that a native library can open, in characters. Node.js itself is not bound by MAX_PATH. */
  readonly nativePathMax: number
}

const unix: Omit<Platform, 'name'> = {
  hasLinuxCalls: false,
  hasModes: true,
  syncNeedsWriteAccess: false,
  commitNeedsFlush: false,
  syncFlushesDrive: false,
  hasPlaceholders: false,
  hasStrictPriorities: false,
  listsReparsePointsAsLinks: false,
  hasSharingViolations: false,
  linkFollowsSymlinks: true,
  hasTypedSymlinks: false,
  sharesDialPorts: true,
  openFilesFrom: 'lsof',
  pulse: 'none',
  nativePathMax: Number.POSITIVE_INFINITY,
}

const differences: Partial<Record<NodeJS.Platform, Partial<Platform>>> = {
  linux: { hasLinuxCalls: true, linkFollowsSymlinks: false, openFilesFrom: 'proc', pulse: 'socket' },
  darwin: { commitNeedsFlush: true, syncFlushesDrive: true, hasPlaceholders: true },
  win32: {
    hasModes: false,
    hasStrictPriorities: true,
    hasPlaceholders: true,
    listsReparsePointsAsLinks: true,
    syncNeedsWriteAccess: true,
    hasSharingViolations: true,
    linkFollowsSymlinks: false,
    hasTypedSymlinks: true,
    sharesDialPorts: false,
    openFilesFrom: 'exclusive open',
    pulse: 'named pipe',
    nativePathMax: 259,
  },
}

export function platformOf(name: NodeJS.Platform): Platform {
  return { name, ...unix, ...differences[name] }
}

export const platform: Platform = platformOf(process.platform)

/**
 * The full path of a program that comes with Windows. Given only a name, Windows would search the working directory
 * first, and could run another program of that name.
 */
export function windowsProgram(name: string): string {
  return `${process.env.SystemRoot ?? 'C:\\Windows'}\\System32\\${name}.exe`
}

/** The cores that this process may use. A container's CPU limit counts. */
export function coreCount(): number {
  return process.getBuiltinModule('node:os').availableParallelism()
}

export function isWorkerThread(): boolean {
  return !process.getBuiltinModule('node:worker_threads').isMainThread
}

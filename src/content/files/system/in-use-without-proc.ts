// Finds the files that programs are using, on macOS and Windows. The calls are synchronous, because they run in a
// worker thread (file-thread.ts).

import { spawnSync } from 'node:child_process'
import fs from 'node:fs'
import { codeOf } from '../../../base/errors.ts'
import { fileIdOf } from './file-id.ts'

/** With paths of up to 1,024 bytes this stays below the limit on the size of a command line. */
const pathsPerCall = 200
const lsofTimeoutMs = 15_000
const lsofOutputBytesMax = 16 * 1024 * 1024

/** The paths of the files that a visible process has locked or open for writing; empty if `lsof` is missing. */
export function usedByLsof(files: readonly { path: string; stats: fs.BigIntStats }[]): string[] {
  const used: string[] = []
  for (let start = 0; start < files.length; start += pathsPerCall) {
    const batch = files.slice(start, start + pathsPerCall)
    const paths = batch.map(({ path }) => path)

    // Ignore the exit code, which is 1 whenever one of the files is not open. Match files by inode, because `lsof`
    // escapes the names that it prints.
    const { stdout, error } = spawnSync('lsof', ['-w', '-n', '-P', '-Ffali', '--', ...paths], {
      encoding: 'utf8',
      env: { PATH: '/usr/sbin:/usr/bin:/usr/local/sbin' },
      timeout: lsofTimeoutMs,
      killSignal: 'SIGKILL',
      maxBuffer: lsofOutputBytesMax,
    })

    const inodes = inodesInUse(stdout ?? '')
    for (const { path, stats } of batch) {
      if (inodes.has(String(fileIdOf(stats.ino)))) used.push(path)
    }
    if (error) break
  }
  return used
}

const descriptorStart = /^f/m
const writeAccessOrLock = /^(a[wu]|l\S)$/m
const inodeField = /^i(\d+)$/m

/**
 * Each line of the output begins with a letter: `f` starts a descriptor, `a` is its access mode, `l` its lock and `i`
 * its inode.
 */
function inodesInUse(lsofOutput: string): Set<string | undefined> {
  const descriptors = lsofOutput.split(descriptorStart)
  const writingOrLocked = descriptors.filter((fields) => writeAccessOrLock.test(fields))
  return new Set(writingOrLocked.map((fields) => inodeField.exec(fields)?.[1]))
}

/** UV_FS_O_EXLOCK, which libuv turns into a share mode of 0 on Windows. */
const exclusive = 0x1000_0000

/** True if any program has the file open, even for reading. */
export function refusesExclusiveOpen(path: string): boolean {
  try {
    fs.closeSync(fs.openSync(path, fs.constants.O_RDONLY | exclusive))
    return false
  } catch (error) {
    return codeOf(error) === 'EBUSY'
  }
}

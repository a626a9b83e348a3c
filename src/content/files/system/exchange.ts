// Two atomic renames that cannot destroy a file that another program has just saved at the target: swapping two paths,
// and renaming only if the target does not exist. Both need Linux's `renameat2`, which is called through `node:ffi` if
// available.

import { platform } from '../../../base/platform.ts'
import { systemFunction } from './ffi.ts'

type RenameAt = (fromDirectory: number, from: string, toDirectory: number, to: string, flags: number) => number

/** AT_FDCWD: paths are relative to the working directory. */
const workingDirectory = -100
const flags = { noReplace: 1, exchange: 2 }

const renameAt = systemFunction((ffi): RenameAt | undefined => {
  const renameat2 = { arguments: ['int32', 'string', 'int32', 'string', 'uint32'], return: 'int32' } as const
  return platform.hasLinuxCalls ? ffi.dlopen(null, { renameat2 }).functions.renameat2 : undefined
})

function renameWith(flag: number, from: string, to: string): boolean {
  return renameAt()?.(workingDirectory, from, workingDirectory, to, flag) === 0
}

/** Swaps two paths atomically; false on any failure. It blocks the thread, so both paths must be on a local disk. */
export async function exchangePaths(a: string, b: string): Promise<boolean> {
  return renameWith(flags.exchange, a, b)
}

/**
 * Renames unless the target exists; false on any failure. Use it only on local disks, because a FUSE driver may ignore
 * the flag and replace the target.
 */
export function renameUnlessTaken(from: string, to: string): boolean {
  return renameWith(flags.noReplace, from, to)
}

// Renames that destroy nothing, whatever another program has just saved at the target: swapping two directory entries, and taking a
// name only if it is free. Node.js has no `renameat2`, so it is called through `node:ffi` where that exists.
import { platform } from '../../../base/platform.ts'

type RenameAt = (fromDirectory: number, from: string, toDirectory: number, to: string, flags: number) => number

const workingDirectory = -100
const flags = { noReplace: 1, exchange: 2 }
let loaded: { call: RenameAt | undefined } | undefined

function load(): RenameAt | undefined {
  if (!platform.hasLinuxCalls) return undefined
  // Loading the module warns that it is experimental, which a user cannot act on.
  const { emitWarning } = process
  process.emitWarning = () => {}
  try {
    // Undefined in Node.js 24.
    const ffi = process.getBuiltinModule('node:ffi')
    const renameat2 = { arguments: ['int32', 'string', 'int32', 'string', 'uint32'], return: 'int32' } as const
    return ffi?.dlopen(null, { renameat2 }).functions.renameat2
  } catch {
    // The C library lacks the call, or Node's permission model forbids it.
    return undefined
  } finally {
    process.emitWarning = emitWarning
  }
}

function renameWith(flag: number, from: string, to: string): boolean {
  loaded ??= { call: load() }
  return loaded.call?.(workingDirectory, from, workingDirectory, to, flag) === 0
}

/** False if nothing was changed, for any reason. It blocks the thread, so both paths must be on a local disk. */
export async function exchangePaths(a: string, b: string): Promise<boolean> {
  return renameWith(flags.exchange, a, b)
}

/** False if nothing was changed, for any reason. Only for local disks: a FUSE driver may ignore the flag and replace the target. */
export function renameUnlessTaken(from: string, to: string): boolean {
  return renameWith(flags.noReplace, from, to)
}

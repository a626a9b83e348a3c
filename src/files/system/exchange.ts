// Swaps two directory entries in one step, with `renameat2(RENAME_EXCHANGE)`. Unlike a rename over a file, this destroys nothing,
// whatever another program has just saved there. Node.js has no such call, so it goes through `node:ffi` where that exists.
import { lazy } from '../../base/lazy.ts'
import { platform } from '../../base/platform.ts'

type RenameAt = (fromDirectory: number, from: string, toDirectory: number, to: string, flags: number) => number

const workingDirectory = -100
const exchangeFlag = 2

const renameAt = lazy(async (): Promise<RenameAt | undefined> => {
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
})

/** False if nothing was changed, for any reason. It blocks the thread, so both paths must be on a local disk. */
export async function exchangePaths(a: string, b: string): Promise<boolean> {
  return (await renameAt())?.(workingDirectory, a, workingDirectory, b, exchangeFlag) === 0
}

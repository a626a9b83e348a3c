// Classifies the output path of a command. As with `cp` and `curl -o`, a pipe, a terminal or /dev/null is written to
// and never replaced. The caller writes a regular file itself, atomically through a temporary file beside it. A block
// device is refused, because its data would be destroyed without confirmation.
import { fstatSync } from 'node:fs'
import { open, stat } from 'node:fs/promises'
import { sentenceOf } from '../base/errors.ts'
import { NodeError } from '../peer/home/errors.ts'
import type { Output } from './output.ts'

/** `place`: a regular file, a directory, or a path that does not exist. `stream`: a pipe or another special file. */
export type Target = 'place' | 'stream' | 'stdout'

/** Throws OUTPUT_FAILED for a block device. */
export async function targetAt(path: string): Promise<Target> {
  if (path === '-') return 'stdout'

  // Writing to the path reports why it cannot be examined.
  const stats = await stat(path, { bigint: true }).catch(() => undefined)
  if (!stats) return 'place'

  // Recognize paths such as /dev/stdout here: in the running peer they would refer to that process's stdout.
  const stdout = fstatSync(1, { bigint: true })
  if (stats.dev === stdout.dev && stats.ino === stdout.ino) return 'stdout'

  if (stats.isBlockDevice())
    throw new NodeError('OUTPUT_FAILED', `${path} is a disk, and what is on it would be lost; choose a file`)
  return stats.isFile() || stats.isDirectory() ? 'place' : 'stream'
}

/**
 * Writes `pieces` to stdout or a special file, and returns the byte count. Throws OUTPUT_FAILED and the errors of
 * `pieces`.
 */
export async function writeToStream(
  output: Output,
  { path, target }: { path: string; target: Exclude<Target, 'place'> },
  pieces: AsyncIterable<Uint8Array>,
): Promise<number> {
  const failed = (error: unknown) => {
    throw new NodeError('OUTPUT_FAILED', `${path} cannot be written: ${sentenceOf(error)}`, { cause: error })
  }
  await using file = target === 'stream' ? await open(path, 'w').catch(failed) : undefined

  let sizeBytes = 0
  for await (const bytes of pieces) {
    if (file) await file.writeFile(bytes).catch(failed)
    else await output.bytes(bytes)
    sizeBytes += bytes.byteLength
  }

  return sizeBytes
}

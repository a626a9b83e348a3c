// Where bytes go that a user wants under a path. As with `cp` and `curl -o`, a pipe, a terminal or /dev/null takes them and
// stays what it is. Only a file appears whole or not at all, beside its name first; that is the business of whoever writes it.
// A disk is refused: what is on it would be gone without a question.
import { fstatSync } from 'node:fs'
import { open, stat } from 'node:fs/promises'
import { sentenceOf } from '../base/errors.ts'
import { NodeError } from '../peer/home/errors.ts'
import type { Output } from './output.ts'

/** `place`: nothing is there, or a file or a folder. */
export type Target = 'place' | 'stream' | 'stdout'

/** Throws OUTPUT_FAILED for a disk. */
export async function targetAt(path: string): Promise<Target> {
  if (path === '-') return 'stdout'
  const stats = await stat(path).catch(() => undefined)
  if (!stats) return 'place'
  // Also /dev/stdout, which is another one in the running peer.
  const stdout = fstatSync(1)
  if (stats.dev === stdout.dev && stats.ino === stdout.ino) return 'stdout'
  if (stats.isBlockDevice())
    throw new NodeError('OUTPUT_FAILED', `${path} is a disk, and what is on it would be lost; choose a file`)
  return stats.isFile() || stats.isDirectory() ? 'place' : 'stream'
}

/** Writes the pieces into what is there; to how many bytes. Throws OUTPUT_FAILED, and what the pieces throw. */
export async function pour(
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

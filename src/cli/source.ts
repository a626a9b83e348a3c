// Opens the input of a command as a byte stream: a file, a pipe or stdin. Directories are refused; `add` handles those.

import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import { withAnnouncedSize } from '../base/announced-size.ts'
import { codeOf, sentenceOf } from '../base/errors.ts'
import { NodeError } from '../peer/home/errors.ts'

export const isStdin = (path: string): boolean => path === '-' || path === '/dev/stdin'

/**
 * True for stdin and for a descriptor of this process, which is how a shell passes `<(command)`. The running peer would
 * find one of its own descriptors at such a path.
 */
export const isStream = (path: string): boolean => isStdin(path) || /^\/(dev|proc\/self)\/fd\/\d+$/.test(path)

/** What to give the peer for an argument: an absolute path, or the bytes if only this process can read them. */
export function pathOrStream(path: string): string | AsyncIterable<Uint8Array> {
  if (isStdin(path)) return process.stdin
  return isStream(path) ? bytesAt(path) : resolve(path)
}

async function* bytesAt(path: string): AsyncGenerator<Uint8Array> {
  yield* await sourceAt(path)
}

/**
 * Checks the path before the request is sent, so that a missing file is reported as such. `-` is stdin. Throws
 * FILE_MISSING and REQUEST_INVALID.
 */
export async function sourceAt(path: string): Promise<AsyncIterable<Uint8Array>> {
  if (path === '-') return process.stdin

  const stats = await stat(path).catch((error: unknown) => {
    if (codeOf(error) === 'ENOENT') throw new NodeError('FILE_MISSING', `${path}: there is no such file`)
    throw new NodeError('REQUEST_INVALID', `${path}: ${sentenceOf(error)}`)
  })
  if (stats.isDirectory()) throw new NodeError('REQUEST_INVALID', `${path} is a directory, and a file is needed`)

  return withAnnouncedSize(createReadStream(path, { highWaterMark: 1 << 20 }), stats.size)
}

// Uploads a local file for `folder put --resume`: hashes the file, sends the bytes that the peer does not have yet, and
// adds the file to the folder.
import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import type { PlacedFile } from '../api/folder-uploads.ts'
import type { LongOptions } from '../api/operation.ts'
import type { PeerFolders } from '../api/operations.ts'
import { NodeError, type NodeErrorCode } from '../peer/home/errors.ts'
import { sourceAt } from './source.ts'

interface Uploaded {
  name: string
  file: string
  cid: string
  size: number
  outcome: PlacedFile['outcome']
  sent: number
}

export async function uploadFile(
  folders: PeerFolders,
  { name, file, source }: { name: string; file: string; source: string },
  { replace, signal, onProgress }: LongOptions & { replace: boolean },
): Promise<Uploaded> {
  // Only a regular file can be read twice. Check that before opening it, because opening a pipe may block.
  // If `stat` fails, `sourceAt` throws the error for the user.
  const stats = source === '-' ? undefined : await stat(source).catch(() => sourceAt(source).then(() => undefined))
  if (!stats?.isFile()) throw new NodeError('REQUEST_INVALID', '--resume needs a regular file')

  const { addStream, discardingWriter } = await import('../content/files/add/add.ts')
  const { defaultProfile: profile } = await import('../content/files/unixfs/profiles.ts')
  const hashed = await addStream({ writer: discardingWriter }, await sourceAt(source), { profile, signal, onProgress })
  const cid = hashed.cid.toString()
  const size = hashed.sizeBytes

  const { offset: start } = await folders.uploadCheck(name, file, cid, size, { signal })
  if (start < size) {
    const content = createReadStream(source, { start, end: size - 1, highWaterMark: 1 << 20 })
    await folders.uploadWrite(name, file, cid, size, start, content, { signal })
  }

  const files = [{ file, cid, size, modifiedMs: Math.round(stats.mtimeMs) }]
  const { results } = await folders.uploadFinish(name, files, { replace, signal })
  const { placed, failed } = results[0]!
  if (!placed) throw new NodeError(failed!.code as NodeErrorCode, failed!.message)

  return { name, file: placed.storedAs, cid, size, outcome: placed.outcome, sent: size - start }
}

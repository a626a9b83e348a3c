// Joins the parts of an upload into the file that adding their bytes at once would give.
import type { Abortable } from '../../base/abort.ts'
import { Scope } from '../../base/scope.ts'
import { leavesOf } from '../../content/files/read/read.ts'
import { FileLayout } from '../../content/files/unixfs/layout.ts'
import { defaultProfile } from '../../content/files/unixfs/profiles.ts'
import { notFound } from '../../content/store/errors.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { Ingested, ServedFolders } from './folders.ts'
import type { UploadPart } from './uploads.ts'

/**
 * Reuses the parts' leaf blocks if all parts but the last end on a chunk boundary. Otherwise stores all bytes again.
 */
export async function joinParts(
  served: Pick<ServedFolders, 'ingest' | 'read'>,
  folder: OpenFolder,
  all: readonly UploadPart[],
  options: Abortable,
): Promise<Ingested> {
  const parts = all.filter((part) => part.sizeBytes > 0)
  const areAligned = parts.slice(0, -1).every((part) => part.sizeBytes % defaultProfile.chunkBytes === 0)
  if (parts.length > 0 && areAligned) return await linkLeaves(folder, parts, options)

  async function* content(): AsyncGenerator<Uint8Array> {
    for (const { cid } of parts) yield* served.read(folder, cid, options)
  }
  return await served.ingest(folder, content(), options)
}

async function linkLeaves({ store }: OpenFolder, parts: readonly UploadPart[], options: Abortable): Promise<Ingested> {
  await using scope = new Scope()
  await using writer = store.writer(scope.use(store.lease('complete an upload')))

  const layout = new FileLayout(defaultProfile)
  for (const part of parts) {
    for await (const { cid, length } of leavesOf(store, part.cid, { ...options, skipRaw: true })) {
      if (!writer.touch(cid)) throw notFound(cid)
      for (const node of layout.add({ cid, sizeBytes: length, tsize: length })) await writer.put(node, options)
    }
  }

  const { root, done } = layout.finish()
  for (const node of done) await writer.put(node, options)
  await writer.flush(options)

  const kept = scope.move()
  return { cid: root.cid, sizeBytes: root.sizeBytes, dagBytes: root.tsize, [Symbol.asyncDispose]: () => kept.close() }
}

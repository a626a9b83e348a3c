// Applies takedowns to presigned URLs, which are made for strangers. Whoever signs requests has a key, and reads all.
import type { Bucket, ObjectInfo } from '../../peer/buckets/objects.ts'
import type { S3Call } from './call.ts'

/** Throws CONTENT_DENIED. For a presigned URL, call the result for each piece that is sent, so that a takedown also ends a download. */
export async function requireServed(
  call: S3Call,
  { folder }: Bucket,
  { key, cid }: ObjectInfo,
): Promise<(() => void) | undefined> {
  const { request, served, signal } = call
  if (request.sentHeaders.has('authorization')) return undefined

  return await served.requireServed(folder, { key, cid }, { signal })
}

export async function* whileServed(pieces: AsyncIterable<Uint8Array>, check: () => void): AsyncGenerator<Uint8Array> {
  for await (const piece of pieces) {
    check()
    yield piece
  }
}

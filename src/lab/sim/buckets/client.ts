// Bucket operations for simulated S3 clients. They call the same methods as the S3 adapter, by default with an
// unrestricted access key.
import type { Grant } from '../../../peer/access-keys/record.ts'
import type { Bucket, Use } from '../../../peer/buckets/objects.ts'
import { type PeerProgram, streamOf } from '../peer/program.ts'

export const grant: Grant = { id: '', name: 'simulated', secret: '', isReadOnly: false, folders: undefined }

/** A bucket's name, its intended use, and the fields in which the access key differs from `grant`. */
type BucketAccess = Partial<Grant> & { bucket: string; use?: Use }

export function onBucket<T>(
  program: PeerProgram,
  { bucket, use = 'write', ...grantChanges }: BucketAccess,
  work: (bucket: Bucket, options: { signal: AbortSignal }) => Promise<T>,
): Promise<T> {
  return program.call(({ served }, options) =>
    served.run(options, async (signal) =>
      work(await served.buckets.open({ ...grant, ...grantChanges }, bucket, use, { signal }), { signal }),
    ),
  )
}

export function putObject(program: PeerProgram, access: BucketAccess, key: string, bytes: Uint8Array): Promise<void> {
  return onBucket(program, access, async (bucket, options) => {
    await using content = await program.peer.served.ingestObject(bucket.folder, streamOf(bytes), options)
    await bucket.write({ key, object: { content, mtimeMs: 0, extension: new Uint8Array() } })
  })
}

// Bucket operations for simulated S3 clients. They call the same methods as the S3 adapter, by default with an
// unrestricted access key.
import type { Grant } from '../../../peer/access-keys/record.ts'
import type { Bucket, Use } from '../../../peer/buckets/objects.ts'
import { type PeerProgram, streamOf } from '../peer/program.ts'

export const grant: Grant = { id: '', name: 'simulated', secret: '', isReadOnly: false, folders: undefined }

type Named = Partial<Grant> & { bucket: string; use?: Use }

export function onBucket<T>(
  program: PeerProgram,
  { bucket, use = 'write', ...key }: Named,
  work: (bucket: Bucket, options: { signal: AbortSignal }) => Promise<T>,
): Promise<T> {
  return program.call(({ served }, options) =>
    served.run(options, async (signal) =>
      work(await served.buckets.open({ ...grant, ...key }, bucket, use, { signal }), { signal }),
    ),
  )
}

export function putObject(program: PeerProgram, named: Named, key: string, bytes: Uint8Array): Promise<void> {
  return onBucket(program, named, async (bucket, options) => {
    await using content = await program.peer.served.ingestObject(bucket.folder, streamOf(bytes), options)
    await bucket.write({ key, object: { content, mtimeMs: 0, extension: new Uint8Array() } })
  })
}

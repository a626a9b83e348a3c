// Buckets of real peers, below the S3 protocol.
import { Readable } from 'node:stream'

export const grant = { id: 'id', name: 'test', secret: '', isReadOnly: false, folders: undefined }

export function client(machine, name, key = grant) {
  const using = (use, work) => {
    const { served } = machine.peer
    return served.run({}, async (signal) => await work(await served.buckets.open(key, name, use, { signal }), served))
  }
  const bytesOf = async (served, { folder }, object) =>
    Buffer.concat(await Array.fromAsync(served.read(folder, object.cid, {}), (piece) => Buffer.from(piece)))
  return {
    /** Any other method of the bucket. */
    do: (method, ...given) => using('write', (bucket) => bucket[method](...given)),
    put: (key, bytes, check, annotations) =>
      using('write', async (bucket, served) => {
        await using content = await served.ingestObject(bucket.folder, Readable.from([Buffer.from(bytes)]), {})
        return await bucket.write({
          key,
          object: { content, mtimeMs: Date.now(), extension: Uint8Array.of(1), annotations },
          check,
        })
      }),
    delete: (key) => using('write', (bucket) => bucket.write({ key, object: undefined })),
    head: (key) => using('read', (bucket) => bucket.head(key)),
    get: (key, versionId) =>
      using('read', async (bucket, served) => {
        const object = await bucket.head(key, versionId)
        return object && { ...object, bytes: await bytesOf(served, bucket, object) }
      }),
    async text(key, versionId) {
      return (await this.get(key, versionId))?.bytes.toString()
    },
    list: (query = {}) => using('read', (bucket) => bucket.list({ ...all, ...query })),
    versions: (query = {}) => using('read', (bucket) => bucket.versions({ ...all, ...query })),
    async keys(query) {
      const { items, prefixes } = await this.list(query)
      return [...items.map(({ key }) => key), ...prefixes]
    },
    /** Adds a part to the unfinished upload of a key, or to a new one. */
    putPart: (key, number) =>
      using('write', async ({ folder }, served) => {
        const [{ uploads }, note] = [machine.peer, new Uint8Array()]
        const upload = uploads.list(folder).find((one) => one.key === key) ?? (await uploads.create(folder, key, note))
        await using content = await served.ingest(folder, Readable.from([Buffer.from(`${key} ${number}`)]), {})
        await uploads.putPart(folder, upload, { number, cid: content.cid, sizeBytes: content.sizeBytes, note })
      }),
    unfinished: () =>
      using('read', async ({ folder }) =>
        machine.peer.uploads
          .list(folder)
          .map(({ key }) => key)
          .sort(),
      ),
    /** The roots that keep recent commits on this machine. */
    staged: () => using('read', async ({ folder }) => folder.store.pins.names('staged/')),
  }
}

const all = { prefix: '', delimiter: '', after: '', limit: 1_000 }

// The AWS SDK for JavaScript, with its default settings, against one real peer.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { after, test } from 'node:test'
import { bytesOf, MiB } from '../../twins/cluster.ts'
import { servedCluster } from './harness.ts'
import { sdk, sdkClient, skipSdk } from './sdk/load.ts'

const Bucket = 'sdk'
const machines = skipSdk ? undefined : await servedCluster([{}])
const s3 = machines && sdkClient(machines[0].client.endpoint, { maxAttempts: 1 })
after(() => machines?.[Symbol.asyncDispose]())
await s3?.createBucket({ Bucket })

async function read(input) {
  const { Body } = await s3.getObject({ Bucket, ...input })
  return Buffer.from(await Body.transformToByteArray())
}

test('uploads buffers and streams with every checksum, and verifies them when it downloads', {
  skip: skipSdk,
}, async () => {
  const body = bytesOf(200_000, 1)
  for (const ChecksumAlgorithm of ['CRC32', 'CRC32C', 'CRC64NVME', 'SHA1', 'SHA256'])
    for (const Body of [body, Readable.from([body.subarray(0, 70_000), body.subarray(70_000)])]) {
      const Key = `sums/${ChecksumAlgorithm} +é(*)`
      await s3.putObject({ Bucket, Key, Body, ChecksumAlgorithm, ContentLength: body.length })
      const head = await s3.headObject({ Bucket, Key, ChecksumMode: 'ENABLED' })
      assert.ok(head[`Checksum${ChecksumAlgorithm}`])
      assert.equal(head.ContentEncoding, undefined)
      assert.ok(body.equals(await read({ Key })))
      assert.deepEqual(await read({ Key, Range: 'bytes=4090-4099' }), body.subarray(4_090, 4_100))
    }
})

test('uploads, copies and describes an object in parts', { skip: skipSdk }, async () => {
  const [Key, Body] = ['large', bytesOf(11 * MiB, 2)]
  await new sdk.Upload({ client: s3, params: { Bucket, Key, Body, Metadata: { a: 'b' } } }).done()
  assert.ok(Body.equals(await read({ Key })))
  assert.ok(Body.subarray(10 * MiB).equals(await read({ Key, PartNumber: 3 })))
  const { ObjectParts } = await s3.getObjectAttributes({ Bucket, Key, ObjectAttributes: ['ObjectParts'] })
  assert.deepEqual([ObjectParts.TotalPartsCount, ObjectParts.Parts[2].Size], [3, MiB])
  await s3.copyObject({ Bucket, Key: 'copy', CopySource: `${Bucket}/${Key}` })
  assert.deepEqual((await s3.headObject({ Bucket, Key: 'copy' })).Metadata, { a: 'b' })
  const upload = {
    Bucket,
    Key: 'piece',
    UploadId: (await s3.createMultipartUpload({ Bucket, Key: 'piece' })).UploadId,
  }
  await s3.uploadPartCopy({ ...upload, PartNumber: 4, CopySource: `${Bucket}/copy`, CopySourceRange: 'bytes=5-20' })
  const { Parts } = await s3.listParts(upload)
  await s3.completeMultipartUpload({ ...upload, MultipartUpload: { Parts } })
  assert.deepEqual(await read({ Key: 'piece' }), Body.subarray(5, 21))
})

test('presigns uploads and downloads', { skip: skipSdk }, async () => {
  const object = { Bucket, Key: 'signed in advance' }
  const put = await sdk.getSignedUrl(s3, new sdk.PutObjectCommand({ ...object, Metadata: { by: 'url' } }))
  assert.equal((await fetch(put, { method: 'PUT', body: 'hello' })).status, 200)
  const get = await sdk.getSignedUrl(s3, new sdk.GetObjectCommand({ ...object, ResponseContentType: 'a/b' }))
  const reply = await fetch(get)
  const seen = [await reply.text(), reply.headers.get('content-type'), reply.headers.get('x-amz-meta-by')]
  assert.deepEqual(seen, ['hello', 'a/b', 'url'])
})

test('lists in pages, deletes in a batch and reads earlier versions', { skip: skipSdk }, async () => {
  const keys = ['list/a', 'list/b/1', 'list/b/2', 'list/c <&>']
  await Promise.all(keys.map((Key) => s3.putObject({ Bucket, Key, Body: Key })))
  const pages = sdk.paginateListObjectsV2({ client: s3, pageSize: 1 }, { Bucket, Prefix: 'list/', Delimiter: '/' })
  const names = await Array.fromAsync(pages, (page) => page.Contents?.[0].Key ?? page.CommonPrefixes[0].Prefix)
  assert.deepEqual(names, ['list/a', 'list/b/', 'list/c <&>'])
  const Objects = keys.map((Key) => ({ Key, ETag: Key === 'list/b/1' ? '"other"' : undefined }))
  const { Deleted, Errors } = await s3.deleteObjects({ Bucket, Delete: { Objects } })
  assert.deepEqual([Deleted.length, Errors[0].Key, Errors[0].Code], [3, 'list/b/1', 'PreconditionFailed'])
  const { Versions, DeleteMarkers } = await s3.listObjectVersions({ Bucket, Prefix: 'list/a' })
  assert.deepEqual([Versions[0].IsLatest, DeleteMarkers[0].IsLatest], [false, true])
  assert.equal(`${await read({ Key: 'list/a', VersionId: Versions[0].VersionId })}`, 'list/a')
  await assert.rejects(read({ Key: 'list/a' }), { name: 'NoSuchKey' })
})

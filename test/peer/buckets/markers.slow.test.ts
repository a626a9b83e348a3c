// Directory markers between a bucket and the disks of its folder, in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { householdOf, secondMs } from '../idle/household.ts'
import { client } from './buckets.ts'

async function bucketWithDisks(context) {
  const home = await householdOf({ folders: 1, capacities: [1e9, 1e9] })
  context.after(() => home[Symbol.dispose]())
  const bucket = client(home[0], 'f0')
  const keys = async () => {
    await home.run(30 * secondMs)
    return await home.call(bucket.keys({ prefix: 'd' }))
  }
  return { bucket, keys, call: home.call, files: home[1].disks[0].files, folders: home[1].peer.folders }
}

test('a marker appears only as its directory on disks and in listings, and is deleted with it', async (context) => {
  const { bucket, keys, call, files, folders } = await bucketWithDisks(context)
  await call(bucket.put('d/', ''))
  assert.deepEqual([await keys(), files.namesIn('/f0/d')], [['d/'], []])
  assert.deepEqual(await call(Array.fromAsync(folders.files('f0', 'd'))), [])
  assert.deepEqual((await call(folders.browse('f0', 'd'))).entries, [])
  assert.equal((await call(Array.fromAsync(folders.status('f0'))))[0].state, 'in step')
  files.put('/f0/d/x', Buffer.from('x'))
  assert.deepEqual(await keys(), ['d/', 'd/x'])
  assert.deepEqual([...(await call(bucket.head('d/'))).extension], [1])
  await call(bucket.delete('d/'))
  assert.deepEqual([await keys(), files.namesIn('/f0/d')], [['d/x'], ['x']])
  await call(bucket.put('d/', ''))
  await call(bucket.delete('d/x'))
  assert.deepEqual(await keys(), ['d/'])
  await call(bucket.put('d/e/', ''))
  await keys()
  files.rename('/f0/d', '/f0/d2')
  assert.deepEqual([await keys(), files.statAt('/f0/d')], [['d2/', 'd2/e/'], undefined])
  assert.deepEqual([...(await call(bucket.head('d2/'))).extension], [1])
  for (const path of ['d2/e', 'd2']) await call(files.process().removeFolder(`/f0/${path}`))
  assert.deepEqual([await keys(), files.statAt('/f0/d2')], [[], undefined])
  await call(bucket.put('d2/', 'content'))
  assert.deepEqual([await keys(), files.namesIn('/f0/d2')], [['d2/'], ['=s3=']])
})

for (const versioning of [undefined, 'Enabled'])
  test(`an empty directory is a marker, unless S3 has emptied it${versioning ? ', with versioning' : ''}`, async (context) => {
    const { bucket, keys, call, files } = await bucketWithDisks(context)
    if (versioning) await call(bucket.do('configure', { versioning }))
    for (const path of ['d', 'd/a', 'd/b']) files.makeFolder(`/f0/${path}`)
    files.setAttributes('/f0/d', { mode: 0o700 })
    assert.deepEqual(await keys(), ['d/a/', 'd/b/'])
    assert.equal(await call(bucket.text('d/a/')), '')
    const objects = ['d/a/1', 'd/a/2', 'd/a/3']
    for (const key of objects) await call(bucket.put(key, key))
    await call(bucket.delete('d/a/'))
    await call(bucket.delete('d/b/'))
    assert.deepEqual([await keys(), files.namesIn('/f0/d'), files.statAt('/f0/d').mode], [objects, ['a'], 0o700])
    await call(Promise.all(objects.map(bucket.delete)))
    assert.deepEqual([await keys(), files.statAt('/f0/d')], [[], undefined])
  })

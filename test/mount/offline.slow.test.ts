// What a real mount can still do after a restart, with every other machine down.
import assert from 'node:assert/strict'
import { mkdir, open, readdir, readFile, readlink, symlink } from 'node:fs/promises'
import { test } from 'node:test'
import { bytesOf, clusterOf, eventually, MiB, settle } from '../twins/cluster.ts'
import { noFuse } from './fuse.ts'

for (const kind of ['plain', 'private'])
  test(`${kind}: listings, links, selected and read files are there offline`, { skip: noFuse }, async () => {
    await using cluster = await clusterOf([
      { name: 'nas', copies: 1 },
      { name: 'laptop', copies: 1 },
    ])
    const [nas, laptop] = cluster
    const [film, read, kept] = [bytesOf(6 * MiB, 1), bytesOf(MiB + 1, 2), bytesOf(MiB + 1, 3)]
    nas.writeAll('all', { film, read, 'trip/kept': kept, 'a/b/unread': 'unread' })
    await symlink('unread', nas.at('all/a/b/link'))
    await nas.peer.folders.share(nas.at('all'), { private: kind === 'private' })
    if (kind === 'private') await nas.peer.folders.grant('all', 'laptop')
    await settle(cluster)
    await mkdir(laptop.at('m'))
    await laptop.peer.mounts.add('all', laptop.at('m'))
    await laptop.peer.folders.select('all', { only: ['trip'] })
    {
      await using file = await open(laptop.at('m/film'), 'r+')
      await file.write('edit', 3 * MiB)
      film.write('edit', 3 * MiB)
    }
    await settle(cluster)
    assert.ok(nas.read('all/film').equals(film))
    assert.partialDeepStrictEqual(await laptop.folder('all'), { state: 'in step', replication: { state: 'safe' } })
    assert.ok(laptop.blockBytes() < 4 * MiB, 'unchanged leaves were not fetched')
    await laptop.peer.gc()
    await readFile(laptop.at('m/read'))
    await laptop.stop()
    await nas.stop()
    await laptop.start()
    await laptop.peer.mounts.add('all', laptop.at('m'))
    assert.deepEqual(await readdir(laptop.at('m/a/b')), ['link', 'unread'])
    assert.ok(read.equals(await readFile(laptop.at('m/read'))))
    assert.ok(kept.equals(await readFile(laptop.at('m/trip/kept'))))
    assert.equal(await readlink(laptop.at('m/a/b/link')), 'unread')
    await assert.rejects(readFile(laptop.at('m/a/b/unread')), { code: 'EIO' })
  })

test('a selection follows a rename, and outlasts a conversion to private', async () => {
  await using cluster = await clusterOf([{ copies: 1 }, { copies: 1 }])
  const [nas, laptop] = cluster
  nas.writeAll('all', { 'trip/kept': 'kept' })
  await nas.peer.folders.share(nas.at('all'))
  await settle(cluster)
  await laptop.peer.folders.put('all', 'note', ReadableStream.from([Buffer.from('note')]))
  await laptop.peer.folders.select('all', { only: ['trip'] })
  await settle(cluster)
  await nas.peer.folders.move('all', 'trip', 'rome')
  await settle(cluster)
  assert.deepEqual((await laptop.peer.folders.select('all')).only, ['rome', 'trip'])
  await nas.peer.folders.set('all', { private: true })
  await eventually('it is private', async () => (await laptop.folder('all').catch(() => {}))?.private)
  await settle(cluster)
  assert.deepEqual((await laptop.peer.folders.select('all')).only, ['rome', 'trip'])
})

test('after a revocation, a forced unmount saves the unshared edit as a file', { skip: noFuse }, async () => {
  await using cluster = await clusterOf([{ name: 'nas' }, { name: 'laptop' }])
  const [nas, laptop] = cluster
  nas.writeAll('all', { 'a/note': 'old' })
  await nas.peer.folders.share(nas.at('all'), { private: true })
  await nas.peer.folders.grant('all', 'laptop')
  await settle(cluster)
  await laptop.peer.mounts.add('all', laptop.at('m'))
  {
    await using file = await open(laptop.at('m/a/note'), 'r+')
    await file.write('newer')
    await file.sync()
    await nas.peer.folders.revoke('all', 'laptop')
    await eventually('it is revoked', async () => (await laptop.folder('all').catch(() => {}))?.state === 'paused')
  }
  const { keptIn } = await laptop.peer.mounts.remove(laptop.at('m'), { force: true })
  assert.equal(await readFile(`${keptIn}/files/a/note`, 'utf8'), 'newer')
})

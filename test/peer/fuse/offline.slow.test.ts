// What a real mount can still do after a restart, with every other machine down.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdir, open, readFile, symlink } from 'node:fs/promises'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { bytesOf, clusterOf, eventually, MiB, settle } from '../../twins/cluster.ts'
import { noFuse } from './fuse.ts'

/** The output of a script in a machine's mount. It runs in another process, because this one has to answer the mount. */
async function inMount(machine, script) {
  const options = { env: { PATH: process.env.PATH, LC_ALL: 'C' }, encoding: 'buffer', maxBuffer: 2 * MiB }
  return (await promisify(execFile)('sh', ['-ec', `cd "$0"; ${script}`, machine.at('m')], options)).stdout
}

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
    await inMount(laptop, `printf edit | dd of=film bs=1 seek=${3 * MiB} conv=notrunc`)
    film.write('edit', 3 * MiB)
    await settle(cluster)
    assert.ok(nas.read('all/film').equals(film))
    assert.partialDeepStrictEqual(await laptop.folder('all'), { state: 'in step', replication: { state: 'safe' } })
    assert.ok(laptop.blockBytes() < 4 * MiB, 'unchanged leaves were not fetched')
    await laptop.peer.gc()
    await inMount(laptop, 'cat read')
    await laptop.stop()
    await nas.stop()
    await laptop.start()
    await laptop.peer.mounts.add('all', laptop.at('m'))
    assert.equal(`${await inMount(laptop, 'ls -A a/b')}`, 'link\nunread\n')
    assert.ok(read.equals(await inMount(laptop, 'cat read')))
    assert.ok(kept.equals(await inMount(laptop, 'cat trip/kept')))
    assert.equal(`${await inMount(laptop, 'readlink a/b/link')}`, 'unread\n')
    await assert.rejects(inMount(laptop, 'cat a/b/unread'), /Input\/output error/)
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

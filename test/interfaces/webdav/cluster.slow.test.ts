// WebDAV on a member of a cluster: rclone, a mount, private folders, and members that are down.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdir, open, rm, stat } from 'node:fs/promises'
import { test } from 'node:test'
import { bytesOf, clusterOf, eventually, MiB } from '../../twins/cluster.ts'
import { propertiesIn, run, serve, without } from './served.ts'

const put = (machine, folder, file, bytes) =>
  machine.peer.folders.put(folder, file, ReadableStream.from([Buffer.from(bytes)]))

/** The environment in which `pot:` is this server. */
async function remoteFor(machine, { url, key }) {
  const pass = (await run('rclone', ['obscure', key.secret])).output.trim()
  const settings = Object.entries({ TYPE: 'webdav', URL: url, VENDOR: 'owncloud', USER: key.name, PASS: pass })
  const env = Object.fromEntries(settings.map(([name, value]) => [`RCLONE_CONFIG_POT_${name}`, value]))
  return { env: { ...env, PATH: process.env.PATH, HOME: machine.directory } }
}

test('rclone syncs and checks, and another member has the same files', { skip: without('rclone') }, async () => {
  await using cluster = await clusterOf([{}, {}])
  const [one, other] = cluster
  await one.peer.folders.create('files')
  await using dav = await serve(one)
  const rclone = async (remote, ...args) => {
    const { isOk, output } = await run(
      'rclone',
      [...args, '--retries', '1', one.at('source'), 'pot:files/backup'],
      remote,
    )
    assert.ok(isOk, output)
    return output
  }
  const remote = await remoteFor(one, dav)
  for (const [at, name] of ['empty', 'a b/ü & <x>.txt', 'a b/c/100%#?+', 'gone/old'].entries())
    one.write(`source/${name}`, bytesOf(at * MiB, at))
  await rclone(remote, 'sync')
  await rm(one.at('source/gone'), { recursive: true })
  one.write('source/empty', 'no longer')
  await rclone(remote, 'sync')
  assert.match(await rclone(remote, 'sync', '-v'), /nothing to transfer/)
  await using second = await serve(other, { key: dav.key })
  assert.match(await rclone(await remoteFor(other, second), 'check', '--download'), /3 matching files/)
})

const noMount = without('rclone') || without('fusermount3') || (!existsSync('/dev/fuse') && 'there is no /dev/fuse')

test('a mounted folder may be larger than the machine, and a seek fetches only what is read', {
  skip: noMount,
}, async (t) => {
  await using cluster = await clusterOf([{ capacity: 16 * MiB, copies: 1 }, { copies: 1 }])
  const [small, large] = cluster
  const film = bytesOf(128 * MiB, 1)
  await large.peer.folders.create('films')
  await put(large, 'films', 'film.mkv', film)
  await using dav = await serve(small)
  await mkdir(small.at('mount'))
  const args = ['mount', 'pot:films', small.at('mount'), '--buffer-size', '0', '--vfs-read-chunk-size', '1M']
  const mount = spawn('rclone', args, { ...(await remoteFor(small, dav)), stdio: 'ignore' })
  const exited = once(mount, 'exit')
  try {
    const path = small.at('mount/film.mkv')
    await eventually('it is mounted', async () => mount.exitCode !== null || (await stat(path).catch(() => false)))
    if (mount.exitCode !== null) return t.skip('FUSE mounts are not permitted here')
    const received = async () => (await small.peer.status()).bytesReceived
    const before = await received()
    await using file = await open(path)
    const { buffer } = await file.read(Buffer.alloc(256 * 1024), { position: 100 * MiB })
    assert.ok(buffer.equals(film.subarray(100 * MiB, 100 * MiB + buffer.length)))
    const fetched = (await received()) - before
    t.diagnostic(
      `reading ${buffer.length} of ${film.length} bytes fetched ${fetched}; the store has ${small.blockBytes()}`,
    )
    assert.ok(fetched < 4 * MiB && small.blockBytes() < 16 * MiB)
  } finally {
    mount.kill()
    await exited
  }
})

test('files move into and out of a private folder, which only a key that names it reaches', async () => {
  await using cluster = await clusterOf([{}])
  const [machine] = cluster
  await machine.peer.folders.create('plain')
  await machine.peer.folders.create('secret', { private: true })
  await using general = await serve(machine)
  await using dav = await serve(machine, {
    key: await machine.peer.keys.create('both', { folders: ['plain', 'secret'] }),
  })
  const bytes = bytesOf(2 * MiB, 2)
  assert.equal(await dav.status('PUT', '/plain/a', {}, bytes), 201)
  assert.equal(await dav.status('MOVE', '/plain/a', { destination: '/secret/a' }), 201)
  assert.equal(await general.status('GET', '/secret/a'), 403)
  assert.deepEqual(Object.keys(propertiesIn(await general.send('PROPFIND', '/', { depth: 1 }))), ['/', '/plain/'])
  assert.equal(await dav.status('COPY', '/secret/a', { destination: '/plain/b' }), 201)
  await machine.peer.gc()
  for (const path of ['/secret/a', '/plain/b']) assert.ok((await dav.send('GET', path)).bytes.equals(bytes))
})

test('a member that gives no space takes writes while all others are down', async () => {
  await using cluster = await clusterOf([{ capacity: 0 }, {}])
  const [laptop, server] = cluster
  await server.peer.folders.create('files')
  await put(server, 'files', 'far', 'far')
  await using dav = await serve(laptop)
  assert.equal(await dav.status('HEAD', '/files/far'), 200)
  await server.stop()
  assert.equal(await dav.status('PUT', '/files/near', {}, 'offline'), 201)
  assert.equal((await dav.send('GET', '/files/near')).text, 'offline')
  assert.equal(Object.keys(propertiesIn(await dav.send('PROPFIND', '/files', { depth: 1 }))).length, 3)
  await server.start()
  await eventually('the other member has it', () => server.cat('files/near').catch(() => false))
})

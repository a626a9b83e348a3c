// Publishing with real processes, and Kubo as the reader.
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { test } from 'node:test'
import { startKubo, withoutKubo } from '../../../network/open/kubo.ts'
import { bytesOf, eventually, MiB } from '../../../twins/cluster.ts'
import { Program } from '../../../twins/program.ts'

const film = bytesOf(3 * MiB, 1)

async function run(peer, ...args) {
  const { code, lines, stderr } = await peer.run(...args)
  assert.equal(code, 0, stderr)
  return { ...lines.at(-1), stderr }
}

async function publishFilm(program, peer) {
  await writeFile(program.path('film'), film)
  await run(peer, 'add', program.path('film'), '--wait', '2')
  return await run(peer, 'publish', 'film')
}

/** Kubo sometimes garbles an address in the events of a query (ipfs/kubo#11116). Such a query counts as unanswered. */
function providersAt(kubo, ...args) {
  return kubo.run('routing', 'findprovs', ...args).catch((error) => {
    if (!error.stderr?.includes('empty multiaddr')) throw error
    return ''
  })
}

test('Kubo finds and fetches published content after the publisher is lost', { skip: withoutKubo }, async () => {
  await using dht = await startKubo()
  await using program = await Program.open()
  const [laptop, server] = await program.cluster(['laptop', 'server'])
  await run(server, 'wait')
  const { cid, stderr } = await publishFilm(program, laptop)
  assert.match(stderr, /cannot be taken back.*no member serves it/s)

  await laptop.end('SIGKILL')
  await run(server, 'forget', laptop.peerId)
  await run(server, 'config', 'public.bootstrap', dht.address)
  await run(server, 'config', 'public.listen', '/ip4/127.0.0.1/tcp/0')
  await eventually('it is announced', () => providersAt(dht, '-n', '1', cid))
  const { addresses, servers, note } = await run(server, 'publish', '--list')
  assert.deepEqual([servers, note], [[server.peerId], undefined])

  await using reader = await startKubo()
  await reader.run('swarm', 'connect', dht.address)
  const provider = addresses[0].split('/').at(-1)
  await eventually('the reader finds it', async () => (await providersAt(reader, cid)) === provider)
  await reader.run('get', cid, '-o', program.path('fetched'))
  assert.ok(film.equals(await readFile(program.path('fetched'))))

  assert.match((await run(server, 'unpublish', cid)).stderr, /stays pinned/)
  assert.deepEqual((await server.run('publish', '--list')).lines, [])
  assert.equal(await server.end('SIGTERM'), 0)
})

// Unrelated folders of one name, with real peers: they stay apart after a join or a partition, until the user merges them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster, clusterOf, eventually, offline, settle, synced } from '../twins/cluster.ts'

const namesAt = async ({ peer }) => (await Array.fromAsync(peer.folders.list(), ({ name }) => name)).sort()
const pathsEver = async (machine, name) => [...new Set((await machine.history(name)).map(({ path }) => path))].sort()

async function share(machine, name, files) {
  machine.writeAll(name, files)
  await machine.peer.folders.share(machine.at(name))
  await machine.peer.folders.scan(name)
}

async function areApart(cluster) {
  const [anna, ben] = cluster
  await eventually('it is renamed', async () => (await ben.folder('docs-ben').catch(() => {}))?.path === ben.at('docs'))
  await settle(cluster)
  assert.deepEqual([anna.readAll('docs'), ben.readAll('docs')], [{ a: 'a' }, { b: 'b' }])
  assert.deepEqual(await pathsEver(ben, 'docs'), ['a'])
}

test('a join keeps folders apart, with their keys and history, until they are merged', async () => {
  await using cluster = new Cluster()
  const [anna, ben] = [await cluster.start('anna'), await cluster.start('ben')]
  // The earlier one is the one that joins.
  await share(ben, 'docs', { b: 'b', letter: 'precious' })
  await share(anna, 'docs', { a: 'a' })
  await share(ben, 'own', { c: 'c' })
  ben.writeAll('docs', { letter: null })
  await ben.peer.folders.scan('docs')
  await ben.peer.keys.create('backup', { folders: ['docs', 'own'] })
  const visible = { folders: ['docs', 'own'], pins: 0, names: 0, keys: 1 }
  assert.deepEqual(await ben.peer.joinPreview(), visible)
  const joined = await ben.peer.join((await anna.peer.invite()).line)
  assert.partialDeepStrictEqual(joined, { visible, members: [anna.id], renamed: [{ from: 'docs', to: 'docs-ben' }] })
  await areApart(cluster)
  assert.deepEqual(await namesAt(anna), ['docs', 'docs-ben', 'own'])
  assert.deepEqual((await Array.fromAsync(anna.peer.keys.list()))[0].folders, ['docs-ben', 'own'])

  await anna.peer.folders.merge('docs-ben', 'docs')
  await eventually('ben follows', async () => (await ben.folder('docs')).path === ben.at('docs'))
  await synced(cluster, 'docs')
  for (const machine of cluster) {
    assert.deepEqual([machine.readAll('docs'), await namesAt(machine)], [{ a: 'a', b: 'b' }, ['docs', 'own']])
    assert.deepEqual(await pathsEver(machine, 'docs'), ['a', 'b', 'letter'])
  }
})

test('a join without a running peer does the same, and a machine may have both folders when they merge', async () => {
  await using cluster = new Cluster()
  const [anna, ben] = [await cluster.start('anna'), await cluster.start('ben')]
  await share(ben, 'docs', { b: 'b' })
  await share(anna, 'docs', { a: 'a' })
  await ben.stop()
  {
    await using home = await offline(ben)
    assert.deepEqual((await home.join((await anna.peer.invite()).line)).visible?.folders, ['docs'])
  }
  await ben.start()
  await areApart(cluster)
  await ben.peer.folders.open('docs', ben.at('second'))
  assert.equal((await ben.peer.folders.merge('docs-ben', 'docs')).closed, ben.at('docs'))
  await synced(cluster, 'docs')
  assert.deepEqual([anna.readAll('docs'), ben.readAll('docs')], [{ a: 'a', b: 'b' }, { b: 'b' }])
})

test('of two directories that members share under one name while apart, the later one is renamed', async () => {
  await using cluster = await clusterOf([{ name: 'anna' }, { name: 'ben' }])
  const [anna, ben] = cluster
  await ben.stop()
  await share(anna, 'docs', { a: 'a' })
  await anna.stop()
  await ben.start()
  await share(ben, 'docs', { b: 'b' })
  await anna.start()
  await anna.peer.connect((await ben.peer.status()).addresses[0])
  await areApart(cluster)
})

test('a folder that is removed before the cluster is reached is never shown to it', async () => {
  await using cluster = new Cluster()
  const [anna, ben] = [await cluster.start('anna'), await cluster.start('ben')]
  await share(ben, 'secret', { b: 'b' })
  const { line } = await anna.peer.invite()
  await anna.stop()
  await assert.rejects(ben.peer.join(line), { code: 'JOIN_UNREACHED' })
  await ben.peer.folders.remove('secret', { yes: true })
  assert.deepEqual((await ben.peer.joinPreview()).folders, [])
})

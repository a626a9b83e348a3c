// What repeated imports from a real Kubo do to the file tree.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { serve, treeOf } from '../../interfaces/kubo/client.ts'
import { startKubo, withoutKubo } from '../../network/open/kubo.ts'
import { Cluster } from '../../twins/cluster.ts'

test('the tree follows the imports until a program writes to it', { skip: withoutKubo }, async () => {
  await using kubo = await startKubo()
  await using cluster = new Cluster()
  const machine = await cluster.start('admin', { copies: 1 })
  await using api = await serve(machine)
  const { files, write, names } = treeOf(api)
  const importKubo = () => machine.peer.importKubo(kubo.url, { private: true })

  // This tree does not get the label `kubo-files`.
  await kubo.run('files', 'mkdir', '/first')
  await kubo.run('pin', 'add', '--name', 'backup', await kubo.run('files', 'stat', '--hash', '/'))
  await importKubo()
  assert.deepEqual(await names('/'), ['first'])

  await kubo.run('files', 'mkdir', '/second')
  assert.deepEqual((await importKubo()).notes, [])
  assert.deepEqual(await names('/'), ['first', 'second'])

  await write('/mine', 'written here')
  await kubo.run('files', 'mkdir', '/third')
  const [note] = (await importKubo()).notes
  assert.deepEqual(await names('/'), ['first', 'mine', 'second'])

  const [, source, to] = /ipfs files cp (\S+) (\S+)'/.exec(note)
  await files(`cp?arg=${source}&arg=${to}`)
  assert.deepEqual(await names(to), ['first', 'second', 'third'])
})

// No setting makes a cluster's content public.
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { partsOf } from '../../../src/interfaces/library/open.ts'
import { ok, writeTree } from '../../compat/peers.ts'
import { Program } from '../../twins/program.ts'
import { until } from '../../twins/until.ts'
import { addText, atGateway, homesFor, open, refusal } from './homes.ts'

for (const parting of ['stayed', 'left', 'was excluded'])
  test(`both homes are refused after one member ${parting}`, async (t) => {
    const { start } = await homesFor(t)
    const anna = await start('anna')
    const ben = await start('ben')
    await ben.join((await anna.invite()).line)

    if (parting === 'left') await ben.leave()
    if (parting === 'was excluded') await anna.rotate({ exclude: [ben.identity().peerId] })

    for (const [name, peer] of Object.entries({ anna, ben })) {
      await assert.rejects(peer.config('network', 'open'), refusal)
      await peer.close()

      await assert.rejects(start(name, open), refusal)
      await assert.rejects(start(name, { ...open, hub: true, routing: '127.0.0.1:0' }), refusal)
      assert.equal((await (await start(name)).status()).network, 'private')
    }
  })

for (const kind of ['plain', 'private'])
  test(`a lone home is refused with a ${kind} folder, also an empty or removed one`, async (t) => {
    const { start, path } = await homesFor(t)
    const options = { private: kind === 'private' }

    const empty = await start('empty')
    await empty.folders.create('bucket', options)
    await assert.rejects(empty.config('network', 'open'), refusal)

    // The setting is saved while the home directory may still switch.
    const peer = await start('anna')
    await peer.config('network', 'open')
    await writeTree(path('taxes'), { year: 'salary' })
    await peer.folders.share(path('taxes'), options)
    await peer.folders.remove('taxes', { yes: true })
    await peer.close()

    await assert.rejects(start('anna'), refusal)
  })

test('a lone home with pins, names and an unused invite switches, and serves its pins', async (t) => {
  const { start } = await homesFor(t)
  const before = await start('anna')
  const cid = await addText(before, 'mine', { wait: 1 })
  await before.names.set('mine', cid)
  await before.invite({ role: 'member' })
  await before.config('network', 'open', { yes: true })
  await before.close()

  const anna = await start('anna', { gateway: '127.0.0.1:0' })
  assert.equal(await atGateway(anna, cid), 200)
})

test('the gateway of an open peer is private from the moment that it joins a cluster', async (t) => {
  const { start } = await homesFor(t)
  const anna = await start('anna')
  const cid = await addText(anna, 'contract')
  const ben = await start('ben', { ...open, gateway: '127.0.0.1:0' })

  await ben.join((await anna.invite()).line)
  assert.equal(await text(ben.cat(cid)), 'contract')
  assert.equal(await atGateway(ben, cid), 403)

  await ben.close()
  await assert.rejects(start('ben', open), refusal)
})

test("a hub switches without its cluster's provider records", async (t) => {
  const { start } = await homesFor(t)
  const recordsOf = (peer) => [...partsOf(peer).local.rpc.deps.store.table('libp2p').range({ to: '/peers' })]
  const anna = await start('anna')
  const hub = await start('hub', { hub: true, routing: '127.0.0.1:0' })
  await hub.join((await anna.invite({ hub: true })).line)

  await addText(anna, 'contract')
  await until('the hub has a record', () => recordsOf(hub).length > 0)
  await hub.close()

  assert.deepEqual(recordsOf(await start('hub', open)), [])
})

test('commands refuse without saving anything, and can undo an edit of config.json', async () => {
  await using program = await Program.open()
  const peer = await program.start('anna')
  await ok(peer, 'folder', 'create', 'taxes')
  const file = `${peer.home}/config.json`
  const saved = await readFile(file, 'utf8')

  const requireRefused = async (...args) => assert.match((await peer.run(...args)).stderr, refusal.message)
  await requireRefused('config', 'network', 'open')
  await peer.end('SIGTERM')
  await requireRefused('config', 'network', 'OPEN')
  await assert.rejects(program.start('anna', '--network', 'open', '--zone', 'new'), refusal.message)
  assert.equal(await readFile(file, 'utf8'), saved)

  await writeFile(file, JSON.stringify({ ...JSON.parse(saved), ...open }))
  await assert.rejects(program.start('anna', '--no-create'), refusal.message)
  await ok(peer, 'pin', 'ls')
  await ok(peer, 'config', 'network', 'private')

  assert.equal((await ok(await program.start('anna'), 'folder', 'ls')).name, 'taxes')
})

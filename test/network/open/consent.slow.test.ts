// Content that was stored in private becomes public only after a confirmation.
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { test } from 'node:test'
import { ok } from '../../compat/peers.ts'
import { Program } from '../../twins/program.ts'
import { addText, atGateway, homesFor, open } from './homes.ts'

const needsConsent = { code: 'CONFIRMATION_NEEDED', message: /stored in private.*public.*yes/ }

/** The ways in which a private peer gains content that an open one would serve. */
const gains = {
  'a pin': (peer) => addText(peer, 'salary'),
  'unpinned content': (peer) => addText(peer, 'salary', { pin: false }),
}

for (const [content, gain] of Object.entries(gains))
  test(`${content} needs a confirmation, also in a home that has been open`, async (t) => {
    const { start } = await homesFor(t)
    const first = await start('anna', open)
    await addText(first, 'public')
    await first.close()

    const between = await start('anna')
    await gain(between)
    await assert.rejects(between.config('network', 'open'), needsConsent)
    await between.close()

    await assert.rejects(start('anna', open), needsConsent)
    await assert.rejects(start('anna', { ...open, yes: 'false' }), { code: 'REQUEST_INVALID' })
    await (await start('anna', { ...open, yes: true })).close()
    assert.equal((await (await start('anna', open)).status()).network, 'open')
  })

test('content that is left only in a fetched file needs a confirmation', async (t) => {
  const { start, path } = await homesFor(t)
  const peer = await start('anna')
  await peer.get(await addText(peer, 'salary'.repeat(1_000_000), { pin: false }), { output: path('fetched') })
  await peer.gc()

  assert.equal((await peer.status()).store.blocks, 0)
  await assert.rejects(peer.config('network', 'open'), needsConsent)
})

test('a home returns to the open network freely if it has gained nothing in private', async (t) => {
  const { start } = await homesFor(t)
  const first = await start('anna', open)
  const cid = await addText(first, 'public')
  await addText(first, 'garbage', { pin: false })
  await first.close()

  const between = await start('anna')
  await between.gc()
  await between.close()

  assert.equal(await atGateway(await start('anna', { ...open, gateway: '127.0.0.1:0' }), cid), 200)
})

/** What a running private peer with a pin does. No start in the open network may follow. */
const lapses = {
  async 'later content'(peer) {
    await peer.config('network', 'open', { yes: true })
    await addText(peer, 'diagnosis')
  },
  async 'a return to the private network'(peer) {
    await peer.config('network', 'open', { yes: true })
    await peer.config('network', 'private')
  },
  'another setting': (peer) => peer.config('name', 'anna', { yes: true }),
}

for (const [subject, act] of Object.entries(lapses))
  test(`a confirmation does not extend to ${subject}`, async (t) => {
    const { start } = await homesFor(t)
    const peer = await start('anna', { yes: true })
    await addText(peer, 'salary')
    await act(peer)
    await peer.close()

    await assert.rejects(start('anna', open), needsConsent)
  })

test('an edited file or a variable is no confirmation, and commands without a peer give none', async (t) => {
  await using program = await Program.open()
  const home = program.path('anna')
  const client = { run: (...args) => program.run(home, args, Buffer.from('salary')) }
  await ok(client, 'add', '-', '--no-pin')
  await ok(client, 'config', 'name', 'anna')

  const file = `${home}/config.json`
  const saved = await readFile(file, 'utf8')
  await writeFile(file, JSON.stringify({ ...JSON.parse(saved), ...open }))
  await ok(client, 'pin', 'ls')
  await assert.rejects(program.start('anna'), needsConsent.message)
  await writeFile(file, saved)

  process.env.POTLUCK_SET_NETWORK = 'open'
  t.after(() => delete process.env.POTLUCK_SET_NETWORK)
  await assert.rejects(program.start('anna'), needsConsent.message)
  delete process.env.POTLUCK_SET_NETWORK

  assert.match((await client.run('config', 'network', 'open')).stderr, needsConsent.message)
  await ok(client, 'config', 'network', 'open', '--yes')
  await (await program.start('anna')).end('SIGTERM')

  // What is added under the open setting is public, and what is added under the private one is not.
  const add = (text) => program.run(home, ['add', '-', '--no-pin'], Buffer.from(text))
  assert.match((await add('public')).stderr, /content is public/)
  await (await program.start('anna')).end('SIGTERM')
  await ok(client, 'config', 'network', 'private')
  assert.doesNotMatch((await add('diagnosis')).stderr, /public/)
  await assert.rejects(program.start('anna', '--network', 'open'), needsConsent.message)
  assert.equal((await ok(await program.start('anna', '--network', 'open', '--yes'), 'status')).network, 'open')
})

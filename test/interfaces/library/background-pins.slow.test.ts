// `pin add --background`, and what `pin ls` shows, on real peers.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import * as fc from 'fast-check'
import { CID } from 'multiformats/cid'
import { Block, codecs } from '../../../src/core/block.ts'
import { createPeer } from '../../../src/index.ts'
import { partsOf } from '../../../src/interfaces/library/open.ts'
import { refKey, requestsNamed } from '../../../src/peer/kubo/background-pins.ts'
import { addText, homesFor, open } from '../../network/open/homes.ts'
import { Program } from '../../twins/program.ts'
import { until } from '../../twins/until.ts'

const launch = fileURLToPath(import.meta.resolve('../../../src/cli/launch.js'))
const MiB = 1024 * 1024
const background = { background: true }
const near = (peer) => ({ ...open, bootstrap: peer.identity().addresses })
const rpcOf = (peer) => partsOf(peer).local.rpc
const pinsOf = (peer) => Array.fromAsync(peer.pinList())
const absent = () => `${Block.of(codecs.raw, randomBytes(8)).cid}`

async function onlyPin(peer, what, holds) {
  let pins = []
  await until(what, async () => {
    pins = await pinsOf(peer)
    return pins.length === 1 && holds(pins[0])
  })
  return pins[0]
}

test('a background pin keeps its progress across a collection and a restart, and ends as an ordinary pin', async (t) => {
  const { start } = await homesFor(t)
  const author = await start('author', open)
  const files = ['a', 'b'].map((name) => ({ path: `${name}/data`, content: randomBytes(MiB) }))
  const { cid } = await author.addAll(files)
  const seeder = await start('seeder', near(author))
  await seeder.pinAdd(`${cid}/a`)
  await author.close()

  const first = await start('peer', near(seeder))
  const expiresMs = Date.now() + 86_400_000
  const queued = await first.pinAdd(cid, { ...background, label: 'set', expiresMs })
  assert.deepEqual([queued.cid, queued.state, queued.held], [cid, 'fetching', 0])

  const half = await onlyPin(first, 'half has arrived', ({ fetched }) => fetched >= MiB)
  assert.ok(half.size > 2 * MiB && half.bytesToGo === half.size - half.fetched)
  for (const peer of [first, seeder]) await peer.close()

  const peer = await start('peer', open)
  assert.equal((await pinsOf(peer))[0].fetched, half.fetched)
  assert.equal((await peer.gc()).blocks, 0)

  await start('author', near(peer))
  const pin = await onlyPin(peer, 'the pin is finished', ({ state }) => state === 'held')
  assert.deepEqual([pin.cid, pin.ref, pin.label, pin.size], [cid, undefined, 'set', half.size])
  assert.equal(Date.parse(pin.expires), expiresMs)

  await peer.pinRemove('set')
  assert.equal((await peer.gc()).kept, 0)
})

test('a background pin by an IPNS name and a path keeps both', async (t) => {
  const { start } = await homesFor(t)
  const author = await start('author', open)
  const { cid } = await author.addAll([{ path: 'part/data', content: 'data' }])
  const { name } = await author.ipns.create('set')
  await author.names.publish(cid, { key: 'set' })

  const peer = await start('peer', near(author))
  assert.equal((await peer.pinAdd(`${name}/part`, background)).cid, `${name}/part`)
  const pin = await onlyPin(peer, 'the pin is finished', ({ state }) => state === 'held')

  const { store } = rpcOf(peer).deps
  assert.deepEqual([pin.label, store.pins.paths.to(CID.parse(pin.cid)).map(String)], [`${name}/part`, [cid]])
  assert.ok([...store.table('ipns').range({})].some(([key]) => key.includes('kept')))
})

for (const [kind, settings] of Object.entries({ 'an open peer': open, 'a member': {} })) {
  test(`on ${kind}, pin rm cancels an unfinished pin, which the Pinning Service API does not show`, async (t) => {
    const peer = await (await homesFor(t)).start('peer', settings)
    const [one, two] = [absent(), absent()]
    for (const ref of [one, `/ipfs/${one}`, `${two}/below`]) await peer.pinAdd(ref, background)
    assert.deepEqual(
      (await pinsOf(peer)).map(({ ref }) => ref),
      [one, `${two}/below`],
    )
    assert.deepEqual(await (await rpcOf(peer).requests()).list({ caller: {} }, () => true), [])

    for (const ref of [one, 'below']) assert.equal((await peer.pinRemove(ref)).final, true)
    assert.deepEqual([await pinsOf(peer), rpcOf(peer).deps.store.pins.names('unfinished/')], [[], []])
    await assert.rejects(peer.pinRemove(one), { code: 'NOT_PINNED' })

    const stored = await addText(peer, 'stored', { pin: false })
    await peer.pinAdd(stored, background)
    assert.equal((await onlyPin(peer, 'it is pinned', ({ ref }) => ref === undefined)).size, 6)
  })
}

for (const [kind, settings] of Object.entries({ 'an open peer': open, 'a member': {} })) {
  test(`on ${kind}, wait, status and doctor report unfinished and failed pins`, async (t) => {
    const { start } = await homesFor(t)
    let peer = await start('peer', settings)
    const troubles = async () => JSON.stringify(await peer.status()).match(/background pin of \w+ \w+ \w+/g) ?? []
    const failsFor = (waiting, reason) =>
      assert.rejects(waiting, ({ reasons }) => reasons.map(({ kind, pin }) => `${kind} ${pin}`).join() === reason)

    const late = `${Block.of(codecs.raw, Buffer.from('late')).cid}`
    await peer.pinAdd(late, background)
    assert.deepEqual(await troubles(), [`background pin of ${late} is unfinished`])

    const stop = new AbortController()
    const onProgress = ({ note }) => note.includes(late) && stop.abort(new DOMException('', 'TimeoutError'))
    await failsFor(peer.wait({ signal: stop.signal, onProgress }), `unfinished ${late}`)

    const large = await addText(peer, 'too large', { pin: false })
    await peer.pinAdd(large, { ...background, maxSize: 1 })
    await failsFor(peer.wait(), `abandoned ${large}`)

    await peer.close()
    peer = await start('peer', settings)
    assert.ok((await troubles()).includes(`background pin of ${large} has failed`))
    const checks = await Array.fromAsync(peer.doctor())
    assert.ok(checks.some(({ ok, message }) => !ok && message.includes(large)))

    for (const ref of [large, late]) await peer.pinRemove(ref)
    await addText(peer, 'late', { pin: false })
    await peer.pinAdd(late, background)
    await peer.wait()
    assert.deepEqual([await troubles(), (await pinsOf(peer)).map(({ ref }) => ref)], [[], [undefined]])
  })
}

test('in a pipe, pin ls lists only the pins that are kept', async () => {
  await using program = await Program.open()
  const home = program.path('home')
  const [unfinished, kept] = [absent(), `${Block.of(codecs.raw, Buffer.from('kept')).cid}`]
  {
    await using peer = await createPeer({ home, listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false })
    await peer.add(Buffer.from('kept'))
    await peer.pinAdd(unfinished, background)
  }

  const { stdout, stderr } = await promisify(execFile)(process.execPath, [launch, '--home', home, 'pin', 'ls'])
  assert.equal(stdout, `${kept}\t\n`)
  assert.ok(stderr.includes(`not pinned: ${unfinished}`), stderr)
  assert.equal((await program.run(home, ['pin', 'ls'])).lines[0].state, 'fetching')
})

test('a pin that cannot succeed is listed as failed, and removing that leaves a finished pin alone', async (t) => {
  const { start } = await homesFor(t)
  const author = await start('author', open)
  const peer = await start('peer', { ...near(author), capacity: MiB })
  const { cid: large } = await author.add(randomBytes(3 * MiB))

  await peer.pinAdd(large, background)
  assert.match((await onlyPin(peer, 'it has failed', ({ state }) => state === 'failed')).why, /capacity/)
  assert.equal((await peer.gc()).kept, 0)
  await peer.pinRemove(large)

  const cid = await addText(peer, 'the only copy')
  await peer.pinAdd(cid, { ...background, maxSize: 1 })
  await until('it has failed', async () => (await pinsOf(peer))[0].state === 'failed')
  assert.match((await peer.pinRemove(cid)).note, /also has a finished pin/)
  assert.deepEqual(
    (await pinsOf(peer)).map(({ state }) => state),
    ['held'],
  )
})

test('bad input and private content are refused at once', async (t) => {
  const peer = await (await homesFor(t)).start('member')
  await peer.folders.create('diary', { private: true })
  const secret = await peer.folders.put('diary', 'page', 'secret')
  await peer.names.set('plain', await addText(peer, 'plain', { pin: false }))

  const refuses = (ref, options, code) => assert.rejects(peer.pinAdd(ref, { ...background, ...options }), { code })
  for (const ref of ['diary/page', secret.cid]) await refuses(ref, {}, 'REQUEST_INVALID')
  for (const options of [{ wait: 1 }, { offload: true }, { replaces: 'no CID' }])
    await refuses(absent(), options, 'REQUEST_INVALID')
  await refuses('plain', { public: true }, 'REQUEST_INVALID')
  await refuses('unknown', {}, 'REF_NOT_FOUND')
  assert.deepEqual(await pinsOf(peer), [])
})

test('what was asked of a cluster is not asked of the open network', async (t) => {
  const { start } = await homesFor(t)
  const member = await start('peer')
  await member.pinAdd(absent(), background)
  await member.close()

  const peer = await start('peer', open)
  assert.match((await onlyPin(peer, 'it has failed', ({ state }) => state === 'failed')).why, /private network/)
})

test('pin ls gives the size of structured data, with each block counted once', async (t) => {
  const peer = await (await homesFor(t)).start('peer', open)
  const leaf = CID.parse(await addText(peer, 'x'.repeat(1_000), { pin: false }))
  const cid = CID.parse(`${(await peer.dag.put([leaf, leaf])).cid}`)

  assert.equal((await pinsOf(peer))[0].size, 1_000 + rpcOf(peer).deps.store.sizeOf(cid))
})

test('every spelling of a REF names its request, and no other', async () => {
  const segments = fc.array(fc.stringMatching(/^[a-z]{1,4}$/), { maxLength: 2 })

  await fc.assert(
    fc.property(fc.uint8Array(), segments, (bytes, path) => {
      const { cid } = Block.of(codecs.dagPb, bytes)
      const requestOf = (...parts) => ({ ref: [cid, ...parts].join('/'), options: {}, fetched: { bytes: 0 } })
      const [wanted, other] = [requestOf(...path), requestOf(...path, 'more')]

      for (const root of [cid, cid.toV0(), `/ipfs/${cid}`, `ipfs://${cid}`]) {
        const text = [root, ...path].join('/')
        assert.equal(refKey(text), wanted.ref)
        assert.deepEqual(requestsNamed([other, wanted], text), [wanted])
      }
    }),
  )
})

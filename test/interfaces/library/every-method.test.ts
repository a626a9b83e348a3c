// Every declared method with wrong arguments, an aborted signal, an abandoned iterator and a closing peer. The calls are generated
// from src/api, so a new method is covered without being listed.
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { inspect } from 'node:util'
import { libraryOperations } from '../../../src/api/library.ts'
import { listOperations } from '../../../src/api/operation.ts'
import { mayBeOmitted } from '../../../src/api/schema.ts'
import { createPeer, describeError, PotluckError } from '../../../src/index.ts'
import { Autostart } from '../../../src/peer/autostart/autostart.ts'
import { errorCodes, NodeError } from '../../../src/peer/home/errors.ts'
import { until } from '../../twins/until.ts'
import { rawBlock, storeOf } from './peers.ts'

const methods = listOperations(libraryOperations).map(({ name, operation }) => ({
  ...operation,
  name,
  title: name.join('.'),
}))
const block = rawBlock('a block')
const large = 'x'.repeat(1_100_000)

/** A peer on which `x` is a folder and a file in it, and `named` a name, so that most calls do real work. */
async function furnished(t) {
  // The service would be installed on the machine that runs this test.
  for (const method of ['need', 'install', 'remove'])
    t.mock.method(Autostart.prototype, method, () => Promise.reject(new NodeError('SERVICE_FAILED', 'not here')))
  const directory = mkdtempSync(join(tmpdir(), 'potluck-methods-'))
  const settings = { home: join(directory, 'home'), listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
  const peer = await createPeer(settings)
  t.after(() => peer.close().then(() => rmSync(directory, { recursive: true })))
  const { cid } = await peer.add(Buffer.from(large))
  await peer.names.set('named', cid)
  await peer.folders.create('x')
  await peer.folders.put('x', 'x', large)
  await peer.blockstore.put(block.cid, block.bytes)
  const { peerId } = peer.identity()
  const byName = { ref: cid, id: '/x', entries: [{ path: 'x', content: 'x' }], pairs: [block], cids: [block.cid] }
  const sample = ([name, schema]) => {
    if (schema.format === 'absolute-path') return mkdtempSync(join(directory, 'x'))
    const byKind = { cid: block.cid, block: block.bytes, integer: 1, array: [], values: [], changes: [] }
    return byName[name] ?? byKind[schema['x-kind'] ?? schema.type] ?? schema.enum?.[0] ?? 'x'
  }
  const isNeeded = ([, schema]) => !mayBeOmitted(schema) || schema.format !== undefined
  const argumentsFor = ({ title, positional, options }, more = {}) => {
    if (title === 'ipns.watch') return [peerId, more]

    const sampleFor = (field) => (title.startsWith('names.') && sample(field) === 'x' ? 'named' : sample(field))
    const needed = Object.entries(options).filter(isNeeded)
    return [
      ...Object.entries(positional.fields).map((field) => (isNeeded(field) ? sampleFor(field) : undefined)),
      { ...Object.fromEntries(needed.map((field) => [field[0], sample(field)])), ...more },
    ]
  }
  const call = (method, given) => method.name.reduce((owner, key) => owner[key], peer)(...given)
  return { peer, cid, argumentsFor, call, reopen: () => createPeer(settings) }
}

/** The error with which a call ends, which must be typed; undefined for a result. */
async function errorOf(title, answer) {
  try {
    await (Symbol.asyncIterator in answer ? Array.fromAsync(answer) : answer)
  } catch (error) {
    assert.ok(error instanceof PotluckError && errorCodes.includes(error.code), `${title}: ${inspect(error)}`)
    assert.equal(describeError(error).code, error.code)
    return error
  }
}

function wrongValues(schema) {
  const never = [Symbol('x'), () => {}, Number.NaN, new Date(Number.NaN), [Symbol('x')], Promise.resolve('x')]
  const missing = mayBeOmitted(schema) ? [] : [undefined]
  if (schema['x-kind'] === 'value') return [...never, ...missing]
  const types = (schema.anyOf ?? [schema]).map(({ type }) => type)
  if (['bytes', 'block'].includes(schema['x-kind'])) types.push('string')
  const others = Object.entries({ string: 'x', integer: 1, boolean: true, bigint: 1n, object: {} })
  return [...never, ...missing, ...others.flatMap(([type, value]) => (types.includes(type) ? [] : [value]))]
}

const stateOf = async (peer) => ({
  pins: (await Array.fromAsync(peer.pinList())).map(({ cid }) => cid),
  names: await Array.fromAsync(peer.names.list()),
  folders: (await Array.fromAsync(peer.folders.list())).map(({ name }) => name),
  versions: await Array.fromAsync(peer.folders.versions('x')),
  blocks: (await Array.fromAsync(peer.blockstore.getAll())).map(({ cid }) => `${cid}`),
  keys: await Array.fromAsync(peer.keys.list()),
  config: await peer.config(),
})

test('an argument of the wrong kind is a usage error, and changes nothing', async (t) => {
  const { peer, argumentsFor, call } = await furnished(t)
  const before = await stateOf(peer)
  let calls = 0
  for (const method of methods) {
    const right = argumentsFor(method)
    const withOption = (name) => (value) => right.with(-1, { ...right.at(-1), [name]: value })
    const wrong = [
      ...Object.values(method.positional.fields).flatMap((schema, at) =>
        wrongValues(schema).map((value) => right.with(at, value)),
      ),
      ...Object.entries(method.options).flatMap(([name, schema]) => wrongValues(schema).map(withOption(name))),
      ...['signal', 'onProgress'].flatMap((name) => [1, 'x', new AbortController()].map(withOption(name))),
      ...[1, 'x', [], () => {}, AbortSignal.abort()].map((options) => right.with(-1, options)),
    ]
    for (const given of wrong) {
      const title = `${method.title}(${inspect(given, { breakLength: Infinity })})`
      assert.equal(describeError(await errorOf(title, call(method, given))).http, 400, title)
      calls++
    }
  }
  t.diagnostic(`${calls} calls of ${methods.length} methods`)
  assert.deepEqual(await stateOf(peer), before)
})

test('an aborted signal ends every call with its own code and name, and changes nothing', async (t) => {
  const { peer, argumentsFor, call } = await furnished(t)
  const before = await stateOf(peer)
  for (const [name, code] of Object.entries({ AbortError: 'ABORTED', TimeoutError: 'TIMED_OUT' }))
    for (const method of methods) {
      const signal = AbortSignal.abort(new DOMException('enough', name))
      const error = await errorOf(method.title, call(method, argumentsFor(method, { signal })))
      assert.deepEqual([error?.name, error?.code, error === signal.reason], [name, code, true], method.title)
    }
  assert.deepEqual(await stateOf(peer), before)
})

for (const ending of ['return', 'abort', 'close'])
  test(`an unfinished iterator holds nothing after ${ending}`, async (t) => {
    const { peer, argumentsFor, call } = await furnished(t)
    const [controller, store, leases] = [new AbortController(), storeOf(peer), new Set()]
    const lease = store.lease.bind(store)
    store.lease = (...given) => {
      const made = lease(...given)
      const dispose = made[Symbol.dispose].bind(made)
      leases.add(Object.assign(made, { [Symbol.dispose]: () => leases.delete(made) && dispose() }))
      return made
    }
    const open = []
    for (const method of methods.filter(({ gives }) => gives !== 'one')) {
      const [unread, begun] = [0, 1].map(() => call(method, argumentsFor(method, { signal: controller.signal })))
      open.push([method.title, unread])
      const first = begun.next()
      // A watch may have nothing to say, and is then left with a pending read.
      const failing = errorOf(method.title, first)
      if (method.gives === 'watch') open.push([method.title, begun, failing])
      else if (!(await failing) && !(await first).done) open.push([method.title, begun])
    }
    assert.ok(leases.size > 2)
    if (ending === 'return') for (const [, iterator] of open) await iterator.return()
    else await (ending === 'abort' ? controller.abort() : peer.close())
    await until('all leases have ended', () => leases.size === 0)
    assert.deepEqual(getEventListeners(controller.signal, 'abort'), [])
    for (const [title, iterator, failing] of open) {
      const error = (await failing) ?? (await errorOf(title, iterator))
      assert.equal(error?.code, { abort: 'ABORTED', close: 'STOPPING' }[ending], title)
    }
  })

for (const turns of [0, 3, 300])
  test(`calls that a close interrupts after ${turns} turns end, and leave a whole home`, async (t) => {
    const { peer, cid, argumentsFor, call, reopen } = await furnished(t)
    const run = (method) => errorOf(method.title, call(method, argumentsFor(method)))
    // `stop` is the close itself.
    const others = methods.filter(({ title }) => title !== 'stop')
    const running = Promise.all(others.map(run))
    running.catch(() => {})
    for (let left = turns; left > 0; left--) await turn()
    const closing = peer.stop()
    for (const method of others) assert.equal((await run(method))?.code, 'STOPPING', method.title)
    await Promise.all([closing, running, peer.close()])
    for (const method of others) assert.equal((await run(method))?.code, 'STOPPING', method.title)
    assert.throws(() => peer.protocols.handle('/x', () => {}), { code: 'STOPPING' })
    await peer.stop()

    await using again = await reopen()
    assert.deepEqual((await again.verify()).problems, [])
    assert.deepEqual((await again.gc()).incomplete, [])
    assert.ok((await text(again.cat(cid))) === large)
  })

// A peer in an application's process: its options, callbacks, listeners and end.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { mock, test } from 'node:test'
import { promisify } from 'node:util'
import { withoutCommitTraces } from '../../../src/content/store/commit-traces.ts'
import { createPeer, describeError, serveS3, serveWebdav } from '../../../src/index.ts'
import { partsOf } from '../../../src/interfaces/library/open.ts'
import { until } from '../../twins/until.ts'
import { temporary } from './peers.ts'

const free = '127.0.0.1:0'
const homeOf = (peer) => partsOf(peer).local.rpc.deps.home.path

function scratch(t) {
  const directory = mkdtempSync(join(tmpdir(), 'potluck-guest-'))
  t.after(() => rmSync(directory, { recursive: true }))
  return directory
}

test('a temporary peer stays on loopback, exposes no internals, and deletes its home directory', async () => {
  await assert.rejects(temporary({ home: 'photos' }), { code: 'CONFIG_INVALID' })
  await assert.rejects(temporary({ signal: AbortSignal.abort() }), { code: 'ABORTED', name: 'AbortError' })
  for (const wrong of [null, 1, 'photos', { temporary: 'false' }, { home: 1 }, { temporary: true, log: 'debug' }])
    await assert.rejects(createPeer(wrong), { code: 'REQUEST_INVALID' })
  await using peer = await temporary()
  assert.match(peer.identity().addresses.join(), /^\/ip4\/127\.0\.0\.1\/[^,]*$/)
  assert.deepEqual(
    [peer.settings.mdns, peer.settings.upnp, peer.rpc, peer.keys.byId],
    [false, false, undefined, undefined],
  )
  assert.ok(existsSync(homeOf(peer)))
  await peer.close()
  assert.ok(!existsSync(homeOf(peer)))
})

test('options may be inherited, and callbacks may fail', async () => {
  class Settings {
    #name = 'inherited'
    temporary = true
    log = { debug: () => assert.fail(), info: async () => assert.fail() }
    get name() {
      return this.#name
    }
  }
  await using peer = await createPeer(new Settings())
  const { add, pinList, status } = new Proxy(peer, {})
  assert.equal((await status()).name, 'inherited')
  await add(Buffer.from('x'), Object.create({ pin: false }))
  const failure = new Error('in the listener')
  const onProgress = () => Promise.reject(failure)
  await assert.rejects(add(Buffer.alloc(3_000_000), { onProgress }), failure)
  assert.deepEqual(await Array.fromAsync(pinList()), [])
  await assert.rejects(status({ signal: AbortSignal.abort(failure) }), (error) => error === failure)
  assert.equal(describeError(failure).code, 'ABORTED')
})

test('an application may wrap console.error during a commit', (t) => {
  const printed = t.mock.method(console, 'error', () => {})
  {
    using _commit = withoutCommitTraces()
    const found = console.error
    console.error = (...given) => found(...given)
  }
  using _next = withoutCommitTraces()
  console.error(AbortSignal.abort().reason)
  assert.equal(printed.mock.callCount(), 1)
})

test('a source that hangs and a listener that is left open do not hold up the close', async () => {
  await using peer = await temporary()
  await peer.folders.create('docs')
  const { address } = await serveWebdav({ ...peer }, { address: free })
  let reads = 0
  const hanging = { [Symbol.asyncIterator]: () => ({ next: () => new Promise(() => reads++) }) }
  const calls = [
    peer.add(hanging),
    peer.addAll(hanging),
    peer.importCar(hanging),
    peer.folders.put('docs', 'a', hanging),
  ]
  const cancel = mock.fn()
  const stalled = [
    new Readable({ read: () => reads++ }),
    new ReadableStream({ pull: () => reads++, cancel }, { highWaterMark: 0 }),
  ]
  calls.push(...stalled.map((stream) => peer.add(stream)), peer.blockstore.putMany(hanging).next())
  await until('all sources are read', () => reads === calls.length)
  await Promise.all([...calls.map((call) => assert.rejects(call, { code: 'STOPPING' })), peer.close()])
  assert.deepEqual([stalled[0].destroyed, cancel.mock.callCount()], [true, 1])
  await assert.rejects(fetch(address))
  await assert.rejects(serveS3(peer, { address: free }), { code: 'STOPPING' })
})

test('settings open their listeners when they are passed, and never from config.json', async (t) => {
  const listeners = { api: free, gateway: free, s3: free, webdav: free, hub: true, routing: free, 'links.home': free }
  const base = { home: scratch(t), listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
  writeFileSync(join(base.home, 'config.json'), JSON.stringify({ version: 1, ...listeners }))
  const { Server } = await import('node:http')
  const listen = t.mock.method(Server.prototype, 'listen')
  const openServers = () => listen.mock.calls.filter((call) => call.this.listening).length
  for (const [settings, count] of [
    [{}, 0],
    [{ gateway: free }, 1],
    [{ hub: true }, 1],
  ]) {
    await using _peer = await createPeer({ ...base, ...settings })
    assert.equal(openServers(), count)
  }
  await using peer = await createPeer({ ...base, ...listeners })
  assert.equal(openServers(), 6)
  const { cid } = await peer.add(Buffer.from('served'))
  const { gateway } = await peer.status()
  assert.equal(await (await fetch(`${gateway}/ipfs/${cid}`)).text(), 'served')
  const { address, token } = JSON.parse(readFileSync(join(base.home, 'api.json')))
  const post = async (path, type, body) => {
    const headers = {
      authorization: `Bearer ${token}`,
      accept: 'application/json',
      'content-type': `application/${type}`,
    }
    return await (await fetch(`${address}/api/v1/${path}`, { method: 'POST', headers, body })).json()
  }
  const record = await post('dag/put', 'octet-stream', `\ufeff{ "file": { "/": "${cid}" } }\r\n`)
  assert.deepEqual(await post('dag/get', 'json', JSON.stringify({ ref: record.cid })), { file: { '/': cid } })
  assert.equal((await post('dag/put', 'octet-stream', '{')).error.code, 'VALUE_INVALID')
  assert.equal((await post('stat', 'json', JSON.stringify({ ref: `${record.cid}/file` }))).size, 6)
  assert.equal((await post('stop', 'json', '{}')).pid, process.pid)
  await assert.rejects(peer.status(), { code: 'STOPPING' })
  await peer.close()
  assert.deepEqual([openServers(), existsSync(join(base.home, 'api.json'))], [0, false])
})

test("the host's flags do not reach its threads, a dropped iterator is released, and the process ends", async (t) => {
  const directory = scratch(t)
  for (let at = 0; at < 300; at++) writeFileSync(join(directory, `${at}`), `${at}`)
  const program = `import { createPeer } from '${new URL('../../../src/index.ts', import.meta.url)}'
    import { getEventListeners } from 'node:events'
    const [peer, { signal }] = [await createPeer({ temporary: true }), new AbortController()]
    const { cid, blocks } = await peer.add(${JSON.stringify(directory)})
    await peer.exportCar(cid, { signal }).next()
    peer.names.watch('', { signal })
    for (let round = 0; round < 100 && getEventListeners(signal, 'abort').length > 0; round++) await gc({ execution: 'async' })
    console.log(blocks + ' ' + getEventListeners(signal, 'abort').length)
    await peer.close()`
  const flags = ['--input-type=module', '--expose-gc', '--disable-proto=throw', '--unhandled-rejections=strict']
  const env = { ...process.env, NODE_OPTIONS: '--import=data:text/javascript,console.log(`preloaded`)' }
  const said = await promisify(execFile)(process.execPath, [...flags, '--eval', program], { env })
  assert.deepEqual([said.stdout, said.stderr], ['preloaded\n301 0\n', ''])
})

// Routes and flags that only the first release documented still work. `bench reach` is tested with the other
// benchmarks.
import assert from 'node:assert/strict'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { createPeer, type Peer } from '../../src/index.ts'
import { openApiServer } from '../../src/interfaces/http/server.ts'
import { Program } from '../twins/program.ts'

test('add-stream stores the body and always answers in lines', async () => {
  await using program = await Program.open()
  await using peer: Peer = await createPeer({
    home: program.path('home'),
    listen: ['/ip4/127.0.0.1/tcp/0'],
    mdns: false,
    upnp: false,
  })
  await using server = await openApiServer(peer, { host: '127.0.0.1', port: 0, token: 't', version: '0' })
  const post = async (query: string, body: string, type = 'application/octet-stream') => {
    const headers = { authorization: 'Bearer t', accept: 'application/json', 'content-type': type }
    const response = await fetch(`${server.address}/api/v1/add-stream${query}`, { method: 'POST', headers, body })
    return { status: response.status, ...JSON.parse((await response.text()).trimEnd().split('\n').at(-1)!) }
  }
  for (const content of ['content', '']) {
    const { result } = await post('?copies=2&pin=true', content)
    assert.partialDeepStrictEqual(result, { path: '-', size: content.length, copies: 2 })
    assert.equal(await text(peer.cat(result.cid)), content)
  }
  assert.partialDeepStrictEqual(await post('?profile=unknown', 'content'), { status: 200, error: { exit: 2 } })
  assert.equal((await post('?copies=3x', 'content')).status, 400)
  assert.equal((await post('', JSON.stringify({ path: import.meta.filename }), 'application/json')).status, 400)
})

test('sim --plant injects a bug, which the simulation finds', async () => {
  await using program = await Program.open()
  const sim = 'sim records --seed 1 --plant wall-clock-wins'.split(' ')
  assert.match((await program.run(program.path('home'), sim)).stderr, /SIMULATION_FAILED.*--bug wall-clock-wins/)
  assert.equal((await program.run(program.path('home'), [...sim, '--bug', 'no-overlap'])).code, 2)
})

// A peer stops cleanly without a signal: from the command line, over HTTP and in the library.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { createPeer } from '../../src/index.ts'
import { Program } from '../twins/program.ts'

const program = await Program.open()
after(() => program[Symbol.asyncDispose]())

const runtimeFiles = async (home) => (await readdir(home)).filter((name) => /^(lock|api\.json)/.test(name))

test('the command returns once the home is released', async () => {
  const anna = await program.start('anna')
  const exit = once(anna.process, 'exit')
  const { code, stdout, stderr } = await anna.run('--json', 'stop')
  assert.equal(code, 0, stderr)
  assert.ok(!(await runtimeFiles(anna.home)).includes('lock'))
  assert.deepEqual(JSON.parse(stdout), { pid: anna.process.pid })
  assert.deepEqual(await exit, [0, null])
  assert.deepEqual(await runtimeFiles(anna.home), [])
  assert.equal((await anna.run('stop')).code, 6)
})

test('the route needs the token and answers before the peer exits', async () => {
  const ben = await program.start('ben')
  const exit = once(ben.process, 'exit')
  const { address, token } = JSON.parse(await readFile(join(ben.home, 'api.json'), 'utf8'))
  const post = (headers) => fetch(`${address}/api/v1/stop`, { method: 'POST', headers })
  assert.equal((await post({})).status, 401)
  const answer = await post({ authorization: `Bearer ${token}`, accept: 'application/json' })
  assert.deepEqual(await answer.json(), { pid: ben.process.pid })
  assert.deepEqual(await exit, [0, null])
})

test('the method closes the peer and may be called twice', async () => {
  const home = program.path('library')
  await using peer = await createPeer({ home, listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false })
  await peer.stop()
  assert.deepEqual(await runtimeFiles(home), [])
  await assert.rejects(peer.status(), { code: 'STOPPING' })
  await peer.stop()
})

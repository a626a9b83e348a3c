// `ipns watch` prints each value of a name, with the TTL that `name publish` or Kubo's RPC gave it.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { Program } from '../twins/program.ts'

test('ipns watch prints the value of a name, and each later one', async () => {
  await using program = await Program.open()
  const { run, home, peerId } = await program.start('a', '--network', 'open')
  const add = async (text) => (await program.run(home, ['add', '-'], Buffer.from(text))).lines[0].cid
  const [first, second] = [await add('first'), await add('second')]

  await run('name', 'publish', first, '--ttl', '30s')
  const watch = program.spawn(['--home', home, '--json', 'ipns', 'watch', peerId])
  const lines = createInterface({ input: watch.stdout })[Symbol.asyncIterator]()
  const next = async () => {
    const { value, ttlMs } = JSON.parse((await lines.next()).value)
    return [value, ttlMs]
  }
  assert.deepEqual(await next(), [`/ipfs/${first}`, 30_000])

  const { address, token } = JSON.parse(await readFile(join(home, 'api.json'), 'utf8'))
  const request = { method: 'POST', headers: { authorization: `Bearer ${token}` } }
  const response = await fetch(`${address}/api/v0/name/publish?arg=/ipfs/${second}&ttl=1m0.0005s`, request)
  assert.equal(response.status, 200, await response.text())
  assert.deepEqual(await next(), [`/ipfs/${second}`, 60_000])

  assert.notEqual((await run('ipns', 'watch', 'no name')).code, 0)
})

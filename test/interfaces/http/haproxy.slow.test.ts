// The balancer of docker/cluster tells an unready member from one that hangs. The member is a mock.
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposable, readFile, writeFile } from 'node:fs/promises'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { until } from '../../twins/until.ts'
import { replyTo } from '../s3/harness.ts'

const skip = spawnSync('haproxy', ['-v']).error ? 'haproxy is not installed' : false

/** The project's settings with one fixed member, sockets in `directory`, and faster checks. */
async function settingsFor(directory: string, port: number): Promise<string> {
  const settings = await readFile(new URL('../../../docker/cluster/haproxy.cfg', import.meta.url), 'utf8')
  return settings
    .replace(/^resolvers system\n( .*\n)+|^ *default-server resolvers .*\n/gm, '')
    .replace(/bind :(\d+)/g, `bind ${directory}/$1`)
    .replace(/server-template .*/g, `server member 127.0.0.1:${port}`)
    .replace(/check port \d+ inter \S+/, 'check inter 200ms')
    .replace(/timeout check \S+/, 'timeout check 1s')
}

test('an unready member finishes its uploads, and the requests at a hung one are ended', { skip }, async (t) => {
  let state: 'ready' | 'unready' | 'hung' = 'ready'
  let probeCount = 0
  const member = createServer((incoming, response) => {
    if (state === 'hung') return
    if (incoming.url !== '/ready') return void incoming.resume().on('end', () => response.end())

    probeCount++
    response.writeHead(state === 'ready' ? 200 : 503).end()
  })
  await once(member.listen(0, '127.0.0.1'), 'listening')
  t.after(() => member.close().closeAllConnections())

  await using directory = await mkdtempDisposable(join(tmpdir(), 'potluck-haproxy-'))
  const file = join(directory.path, 'haproxy.cfg')
  await writeFile(file, await settingsFor(directory.path, (member.address() as AddressInfo).port))
  using _balancer = spawn('haproxy', ['-db', '-f', file], { stdio: 'ignore' })

  const open = () => request({ socketPath: join(directory.path, '5102'), method: 'PUT', agent: false })
  const outcome = async (sending = open()): Promise<string> => (await replyTo(sending.end())).outcome
  const untilServed = (): Promise<void> =>
    until('the member gets requests', async () => (await outcome().catch(() => 'no socket yet')) === '200')

  await untilServed()
  const arrived = Promise.withResolvers<void>()
  member.on('request', ({ method }) => method === 'PUT' && arrived.resolve())
  const upload = open()
  upload.write('first')
  await arrived.promise

  state = 'unready'
  probeCount = 0
  await until('both backends have probed more often than it takes to be down', () => probeCount >= 12)
  assert.equal(await outcome(), '503')
  assert.equal(await outcome(upload), '200')

  state = 'ready'
  await untilServed()
  state = 'hung'
  assert.equal(await outcome(), '502')
})

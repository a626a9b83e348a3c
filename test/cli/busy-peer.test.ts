// Commands against a peer on a busy machine, which accepts the connection but is slow to respond.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { systemClock } from '../../src/base/clock.ts'
import { systemRandom } from '../../src/base/random.ts'
import { Context } from '../../src/cli/context.ts'
import { times } from '../../src/core/times.ts'
import { Home } from '../../src/peer/home/home.ts'
import { lockHome } from '../../src/peer/home/lock.ts'
import { version } from '../../src/peer/home/version.ts'
import { remotePeer } from '../../src/peer/http-client/remote-peer.ts'

test('a slow peer is reported as busy, and one whose process has exited as not running', async (t) => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => {
    server.closeAllConnections()
    server.close()
  })
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const ask = async (pid: number) => {
    const asked = once(server, 'request')
    const answer = remotePeer({ address, token: 'secret', pid }).answers()
    answer.catch(() => {})
    await asked
    t.mock.timers.tick(times.apiAnswerMs)
    return await answer
  }
  await assert.rejects(ask(process.pid), { code: 'TIMED_OUT', message: /running peer .* busy: try again/ })
  assert.equal(await ask(2 ** 30), false)
})

test('a command waits for a peer that has locked the home directory and does not answer yet', async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'potluck-starting-'))
  t.after(() => rm(directory, { recursive: true, force: true }))
  const home = new Home(directory)
  const deps = { home, clock: systemClock, random: systemRandom }
  const release = await lockHome(deps, { doing: 'start', waitMs: 0 })
  const server = createServer((_request, response) => response.end('{"result":{}}\n')).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close())
  const asking = new Context({ home: directory }).runningPeer()
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  await home.writeApi({ address, token: 'secret', pid: process.pid, version })
  await asking
  await home.removeApi({ token: 'secret' })
  // This one ends instead.
  const none = new Context({ home: directory }).runningPeer()
  await Promise.all([assert.rejects(none, { code: 'NO_PEER' }), release()])
})

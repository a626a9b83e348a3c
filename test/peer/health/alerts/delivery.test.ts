// Alerts on their way out: retries and restarts in virtual time, and the requests that a server on loopback receives.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { seededRandom } from '../../../../src/base/random.ts'
import { Scope } from '../../../../src/base/scope.ts'
import { runWorkers } from '../../../../src/base/worker.ts'
import { Alerts } from '../../../../src/peer/health/alerts/alerts.ts'
import { notifierOf } from '../../../../src/peer/health/alerts/delivery.ts'
import { formatOfUrl, requestOf } from '../../../../src/peer/health/alerts/requests.ts'
import { mergeConfig, parseSetting } from '../../../../src/peer/home/config.ts'
import { VirtualClock } from '../../../twins/clock.ts'
import { bytesOf, clusterOf, eventually, MiB } from '../../../twins/cluster.ts'
import { MemoryTable } from '../../../twins/table.ts'

const rot = { id: 'rot', kind: 'rot', what: 'it rots', mend: 'replace it' }

function senderOf(settings) {
  const [clock, table] = [new VirtualClock(), new MemoryTable()]
  const log = { debug() {}, info() {}, warn() {} }
  const seen = { posts: [], tries: 0, beats: 0, isDown: false, desktop: 'unavailable', shown: [] }
  const ports = {
    async post(url, { event }) {
      seen.tries++
      if (seen.isDown) throw new Error('down')
      seen.posts.push(`${new URL(url).host} ${event}`)
    },
    heartbeat: async () => void seen.beats++,
    async notify({ event, kind }) {
      if (seen.desktop === 'sent') seen.shown.push(`${event} ${kind}`)
      return seen.desktop
    },
  }
  const deps = { clock, log, random: seededRandom(1), store: { table: () => table }, environment: { alerts: ports } }
  let [alerts, scope] = [undefined, new Scope()]
  return Object.assign(seen, {
    table,
    async restart() {
      await scope.close()
      scope = new Scope()
      alerts = new Alerts({ ...deps, config: () => mergeConfig(settings, {}), names: () => new Map() })
      runWorkers(scope, deps, alerts.workers)
    },
    /** The list stays like this for a time. */
    async have(problems, forMs = 60_000) {
      for (const waitMs of [30_000, forMs - 30_000]) {
        await alerts.update(problems, { isComplete: true })
        await clock.advance(waitMs)
      }
    },
    [Symbol.asyncDispose]: () => scope.close(),
  })
}

test('alerts wait for their server over a restart, arrive in order and once, and are given up after days', async () => {
  const settings = { 'alerts.url': 'http://first' }
  await using sender = senderOf(settings)
  await sender.restart()
  sender.isDown = true
  await sender.have([rot])
  await sender.have([])
  await sender.restart()
  sender.isDown = false
  await sender.have([rot])
  await sender.restart()
  await sender.have([rot])
  settings['alerts.url'] = 'http://second'
  await sender.have([rot])
  assert.deepEqual(sender.posts, ['first begin', 'first end', 'first begin', 'second begin'])
  Object.assign(sender, { isDown: true, tries: 0 })
  await sender.have([rot, { ...rot, id: 'more' }], 10 * 86_400_000)
  assert.equal(sender.tries, 440)
})

test('a full disk stops no alert, and a problem stops the heartbeat', async () => {
  await using sender = senderOf({ 'alerts.url': 'http://url', 'alerts.heartbeat': 'beat' })
  sender.table.write = () => Promise.reject(new Error('the disk is full'))
  await sender.restart()
  await sender.have([], 16 * 60_000)
  assert.equal(sender.beats, 4)
  await sender.have([rot], 16 * 60_000)
  assert.deepEqual([sender.beats, sender.posts], [4, ['url begin']])
  await sender.have([])
  assert.equal(sender.beats, 5)
})

test('names stay text in headers and commands', () => {
  const name = '-e $(touch x) "ü"\r\nActions: <b>\\n'
  const { headers, body } = requestOf({ event: 'begin', title: name, message: 'ü'.repeat(3_000) }, 'ntfy')
  assert.equal(Buffer.from(/^=\?UTF-8\?B\?([\w+/=]+)\?=$/.exec(headers.title)[1], 'base64').toString(), name)
  assert.equal(body, 'ü'.repeat(2_000))
  const [alert, shown] = [{ title: name, message: name }, name.replace('\r\n', '  ')]
  assert.deepEqual(notifierOf('linux', alert).args.slice(1), [
    '--',
    shown,
    '-e $(touch x) "ü"  Actions: &lt;b&gt;\\\\n',
  ])
  assert.deepEqual(notifierOf('darwin', alert).args.slice(-3), ['--', shown, shown])
  assert.doesNotMatch(notifierOf('win32', alert).args.join(), /touch/)
})

test('a bad setting is refused without repeating it', () => {
  for (const url of ['ntfy.sh/secret', 'ftp://secret', 'http://a/secret\nb', `http://a/${'secret'.repeat(400)}`, 5])
    assert.throws(
      () => parseSetting('alerts.url', url),
      ({ code, message }) => code === 'CONFIG_INVALID' && !message.includes('secret'),
    )
  for (const time of ['0', '-1s', 'soon', '29d']) assert.throws(() => parseSetting('alerts.after', time))
})

test('a real peer tries its channels, and posts rot until verify finds none', async () => {
  const requests = []
  await using server = createServer(async (request, response) => {
    requests.push({ url: request.url, headers: request.headers, body: await text(request) })
    response.writeHead(request.url.includes('moved') ? 302 : 200, { location: '/elsewhere' }).end()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const host = `127.0.0.1:${server.address().port}`
  await using machines = await clusterOf([{ 'alerts.after': 1_000 }])
  const [machine] = machines
  const { peer } = machine
  await peer.config('alerts.url', `http://${host}/moved?token=secret`)
  assert.deepEqual((await peer.alerts.test()).channels, [
    { channel: 'url', state: 'failed', why: 'the server answered with status 302, a redirect, which is not followed' },
    { channel: 'heartbeat', state: 'off' },
    { channel: 'desktop', state: 'unavailable' },
  ])
  assert.partialDeepStrictEqual(JSON.parse(requests.pop().body), { event: 'test' })

  await peer.config('alerts.url', `http://anna:p%40ss@${host}/topic`)
  await peer.config('alerts.format', 'ntfy')
  await peer.add(machine.write('file', bytesOf(MiB, 1)), { pin: false })
  for (const path of machine.blockFiles()) writeFileSync(path, 'rotten')
  rmSync(machine.at('file'))
  await peer.verify()
  await eventually('the alert arrives', async () => requests.length > 0)
  assert.partialDeepStrictEqual(requests[0].headers, { authorization: `Basic ${btoa('anna:p@ss')}`, priority: 'high' })
  assert.match(requests[0].body, /1 block was found damaged.*potluck verify/)
  await machine.stop()
  await machine.start()
  assert.partialDeepStrictEqual((await machine.peer.status()).problems, [{ kind: 'rot' }])
  await machine.peer.verify()
  assert.deepEqual((await machine.peer.status()).problems, [])
})

test('each chat service gets its own form, in which a name mentions nobody', () => {
  const bodyAt = (url, message = '`<!channel> @all\n[a](b)') =>
    JSON.parse(requestOf({ event: 'begin', id: 'f0', title: 't', message }, formatOfUrl(url)).body)
  assert.partialDeepStrictEqual(bodyAt('https://hooks.slack.com/services/T/B/x'), {
    text: '`&lt;!channel&gt; @all\n[a](b)',
    mrkdwn: false,
  })
  assert.deepEqual(bodyAt(`https://chat.test/hooks/${'a1'.repeat(13)}`), {
    text: "`'<\u200b!channel> @\u200ball [a](b)`",
  })
  assert.deepEqual(bodyAt('https://discord.com/api/webhooks/1/x'), {
    content: "`'<!channel> @all [a](b)`",
    allowed_mentions: { parse: [] },
  })
  assert.ok(bodyAt('https://discord.com/api/webhooks/1/x', 'x'.repeat(9_000)).content.length <= 2_000)
  assert.deepEqual(bodyAt('https://push.test/message?token=x', 'm'), { title: 't', message: 'm', priority: 8 })
  assert.equal(bodyAt('https://home.test/hooks/potluck').id, 'f0')
})

test('a desktop alert waits for a login for as long as its problem lasts', async () => {
  await using sender = senderOf({})
  await sender.restart()
  sender.desktop = 'unseen'
  await sender.have([{ ...rot, id: 'brief', kind: 'disk' }, rot])
  await sender.have([rot], 5 * 86_400_000)
  sender.desktop = 'sent'
  await sender.have([rot], 180_000)
  assert.deepEqual(
    sender.shown.filter((one) => one.startsWith('begin')),
    ['begin rot'],
  )
})

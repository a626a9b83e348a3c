// Whole peers in virtual time: who reports what, and when, while machines sleep, travel, crash and have wrong clocks.
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { CID } from 'multiformats/cid'
import { Cluster } from '../../../../src/lab/sim/cluster.ts'
import { UserDisk } from '../../../../src/lab/sim/folders/user-disk.ts'
import { startLocalPeer } from '../../../../src/lab/sim/peer/environment.ts'
import { streamOf } from '../../../../src/lab/sim/peer/program.ts'
import { poolFolder } from '../../../../src/lab/sim/pool/workload.ts'
import { assemble } from '../../../../src/peer/node/assemble.ts'

const [secondMs, minuteMs, hourMs] = [1_000, 60_000, 3_600_000]
const dayMs = 24 * hourMs

async function householdOf(presences, settings = {}) {
  const machines = []
  const start = async (ports) => {
    const machine = machines.find(({ name }) => name === ports.name)
    machine.disk ??= new UserDisk(ports, new Map(), { isPlain: true })
    machine.disk.attach(ports)
    const { peer, online } = await startLocalPeer(ports, {
      settings: { presence: machine.presence, 'alerts.after': 2 * minuteMs, ...settings },
      ...{ assemble, disks: [machine.disk], onAlert: (alert) => machine.alerts.push(alert) },
    })
    machine.online = online
    return peer
  }
  const log = { debug() {}, info() {}, warn() {}, error() {} }
  const cluster = new Cluster({ start, log: () => log }, { seed: 1, zones: 1 })
  const call = (promise) => cluster.time.until(promise, 10 * minuteMs)
  for (const presence of presences) {
    const peer = cluster.add({})
    const machine = {
      ...{ name: peer.name, id: peer.peer, presence, alerts: [] },
      ask: (work) => call(work(peer.run.program)),
      status: () => machine.ask((one) => one.status()),
      kinds: async () => (await machine.status()).problems.map(({ kind }) => kind),
      ills: async () => (await machine.ask((one) => Array.fromAsync(one.doctor()))).filter(({ ok }) => !ok),
      events: () => machine.alerts.map(({ event, kind }) => `${event} ${kind}`),
      start: () => cluster.startAll([peer]),
      crash: () => cluster.crash(peer, { power: true }),
      stop: () => call(cluster.stop(peer)),
      sleep: () => cluster.sleep(peer),
      wake: () => cluster.wake(peer),
      jump: (byMs) => peer.run.clock.jump(byMs),
      rot: (cid) => peer.disk.blocks.lose([CID.parse(cid)]),
      plug(isPlugged) {
        cluster.fabric.unplugged[isPlugged ? 'delete' : 'add'](peer.machine)
        cluster.fabric.changed()
      },
    }
    machines.push(machine)
    await machine.start()
  }
  const run = (ms) => cluster.time.run(ms)
  await run(15 * secondMs)
  // The joins have been reported by now, and must not be again.
  for (const machine of machines) machine.alerts = machine.alerts.filter(({ kind }) => kind !== 'joined')

  return Object.assign(machines, {
    run,
    async skip(ms) {
      cluster.skip(ms)
      await run(20 * secondMs)
    },
    [Symbol.dispose]: () => machines.forEach((machine) => void machine.crash()),
  })
}

const put = (machine, path) =>
  machine.ask(({ folders }) => folders.put(poolFolder.name, path, streamOf(Buffer.from(path.repeat(50)))))
const share = (machine, options) =>
  machine.ask(({ folders }) => folders.share(poolFolder.root, { name: poolFolder.name, ...options }))

test('a laptop that is on for short times reports a dead NAS once, whatever its clock does', async () => {
  using house = await householdOf(['always', 'sometimes'])
  const [nas, laptop] = house
  nas.crash()
  await house.run(110 * secondMs)
  laptop.sleep()
  await house.run(hourMs)
  laptop.wake()
  laptop.jump(400 * dayMs)
  await house.run(50 * secondMs)
  assert.deepEqual(await laptop.kinds(), [], 'sleep and a wrong clock do not count')
  await laptop.stop()
  await laptop.start()
  laptop.jump(-800 * dayMs)
  await house.run(100 * secondMs)
  assert.deepEqual(laptop.events(), ['begin absent'])
  assert.equal(laptop.alerts[0].machine, nas.name)
  assert.ok((await laptop.ills()).some(({ message }) => message.startsWith(`${nas.name} should be always on`)))

  laptop.crash()
  await laptop.start()
  assert.deepEqual(await laptop.kinds(), ['absent'])
  await house.run(minuteMs)
  await nas.start()
  await house.run(minuteMs)
  assert.deepEqual(laptop.events(), ['begin absent', 'end absent'])
  assert.equal(laptop.alerts[0].id, laptop.alerts[1].id)
  assert.deepEqual(nas.events(), [])
})

test('neither an offline laptop nor the NAS reports a problem until the laptop has been absent too long', async () => {
  using house = await householdOf(['always', 'sometimes'])
  const [nas, laptop] = house
  await share(nas)
  await put(nas, 'film')
  await house.run(10 * secondMs)
  await laptop.ask(({ folders }) => folders.open(poolFolder.name, poolFolder.root, { lean: true }))
  await house.run(10 * secondMs)
  laptop.plug(false)
  await put(laptop, 'on the train')
  await house.run(3 * minuteMs)
  const { safety, troubles } = await laptop.status()
  assert.partialDeepStrictEqual(safety, { ok: true, copying: true })
  assert.doesNotMatch(safety.message, /cannot be read|being copied/)
  assert.deepEqual([troubles, await laptop.ills(), laptop.events()], [[], [], []])
  const [, away] = (await nas.ask((one) => Array.fromAsync(one.members()))).sort((a, b) => b.self - a.self)
  assert.partialDeepStrictEqual(away, { liveness: 'dead', presence: 'sometimes' })
  assert.match(away.lastSeen, /^2030-01-01T00:00/)

  await house.skip(13 * dayMs)
  assert.ok(!(await nas.kinds()).includes('absent'))
  await house.skip(2 * dayMs)
  assert.match(nas.alerts.find(({ kind }) => kind === 'absent').message, /offline for 15 days.*repair.sleep/)
  assert.deepEqual(laptop.events(), [])
})

test('a laptop reports no problem when it wakes or starts without a network', async () => {
  using house = await householdOf(['always', 'sometimes'])
  const [nas, laptop] = house
  await share(nas)
  await laptop.ask(({ folders }) => folders.open(poolFolder.name, poolFolder.root, { only: ['elsewhere', 'keep'] }))
  await put(nas, 'film')
  await house.run(minuteMs)
  laptop.sleep()
  await house.run(10 * minuteMs)
  laptop.plug(false)
  for (const begin of [laptop.wake, () => laptop.stop().then(laptop.start)]) {
    await begin()
    for (let look = 0; look < 15; look++) {
      const { safety, problems } = await laptop.status()
      assert.deepEqual([safety.ok, problems], [true, []], `${look}: ${safety.message}`)
      await house.run(5 * secondMs)
    }
  }
})

test('a file that gets no copy is reported on every machine, without its name, until it is moved', async () => {
  using house = await householdOf(['always', 'always'], { 'alerts.after': 10 * secondMs })
  const [nas, server] = house
  await share(nas)
  await server.ask(({ folders }) => folders.open(poolFolder.name, poolFolder.root, { only: ['kept', 'keep'] }))
  server.disk.write('stray letter', 'text', { isPrivate: false })
  await house.run(2 * minuteMs)
  for (const machine of [nas, server]) assert.deepEqual(machine.events(), ['begin copies'])
  assert.doesNotMatch(JSON.stringify([nas.alerts, await nas.status()]), /stray letter/)
  server.disk.rename('stray letter', 'kept/letter')
  await house.run(2 * minuteMs)
  assert.deepEqual(nas.events(), ['begin copies', 'end copies'])
})

test('a folder whose map cannot be read hides no other problem', async () => {
  using house = await householdOf(['always', 'always'], { 'alerts.after': 10 * secondMs })
  const [nas, server] = house
  await share(nas)
  nas.online.folders.get(poolFolder.name).kept.reports.current = () => Promise.reject(new Error('damaged'))
  server.crash()
  await house.run(minuteMs)
  assert.ok(nas.events().includes('begin absent'))
})

test('rot that destroys the only copy of a file is followed by an alert about the file', async () => {
  using house = await householdOf(['always'], { 'alerts.after': hourMs })
  const [nas] = house
  const { cid } = await nas.ask((one) => one.add(streamOf(Buffer.alloc(50_000, 1)), { copies: 1 }))
  await house.run(minuteMs)
  nas.rot(cid)
  await nas.ask((one) => one.verify())
  await house.run(3 * minuteMs)
  assert.deepEqual(nas.events(), ['begin rot', 'begin lost'])
})

test('an idle household rarely checks for problems', async () => {
  using house = await householdOf(['always', 'sometimes'], { 'alerts.after': hourMs })
  const [nas] = house
  await share(nas)
  await house.run(2 * minuteMs)
  const { reports } = nas.online.folders.get(poolFolder.name).kept
  const calls = [
    [reports, 'current'],
    [nas.online.components.pins, 'shortage'],
    [nas.online.problemCalls, 'call'],
  ]
  const spies = calls.map(([owner, name]) => mock.method(owner, name).mock)
  await house.run(16 * minuteMs)
  assert.deepEqual(
    spies.map((spy) => spy.callCount()),
    [1, 0, 0],
  )
})

test('a machine that wakes learns from another how long the NAS has been gone', async () => {
  using house = await householdOf(['always', 'sometimes', 'sometimes'])
  const [nas, desktop, laptop] = house
  await laptop.stop()
  await house.run(90 * secondMs)
  nas.crash()
  await house.run(150 * secondMs)
  await laptop.start()
  await house.run(25 * secondMs)
  assert.deepEqual([desktop.events(), laptop.events()], [['begin absent'], ['begin absent']])
})

test('content that has one copy for a day is reported, and a private folder is not named', async () => {
  using house = await householdOf(['always', 'sometimes'])
  const [nas, laptop] = house
  await share(nas, { private: true })
  await nas.ask((peer) => peer.folders.key(poolFolder.name))
  await house.run(10 * secondMs)
  laptop.sleep()
  await house.run(30 * secondMs)
  await put(nas, 'backup')
  // One long skip would be a pause of the NAS, which does not count.
  for (let hour = 0; hour < 23; hour++) await house.skip(hourMs)
  assert.deepEqual([nas.events(), await nas.ills()], [[], []])
  assert.match((await nas.status()).safety.message, /on one machine alone until another machine is online/)
  for (let hour = 0; hour < 3; hour++) await house.skip(hourMs)
  assert.deepEqual(nas.events(), ['begin copies'])
  assert.equal((await nas.status()).problems[0].folder, poolFolder.name)
  assert.doesNotMatch(JSON.stringify(nas.alerts), new RegExp(poolFolder.name))
  laptop.wake()
  await house.run(3 * minuteMs)
  assert.deepEqual(nas.events(), ['begin copies', 'end copies'])
})

test('a mass change on the NAS shows on a machine without the folder, over restarts, until it is dismissed', async () => {
  using house = await householdOf(['always', 'sometimes'])
  const [nas, laptop] = house
  const paths = Array.from({ length: 30 }, (_, at) => `${at}.txt`)
  await share(nas)
  for (const path of paths) await put(nas, path)
  await house.run(minuteMs)
  await nas.ask(({ folders }) => folders.deleteMany(poolFolder.name, paths))
  await house.run(40 * secondMs)
  assert.deepEqual([nas.events(), laptop.events()], [['begin mass-change'], ['begin mass-change']])
  assert.partialDeepStrictEqual(laptop.alerts[0], { machine: nas.name, folder: poolFolder.name })
  for (const machine of house) {
    machine.crash()
    await machine.start()
    await house.run(30 * secondMs)
  }
  assert.deepEqual([nas.alerts.length, laptop.alerts.length], [1, 1])
  await nas.ask(({ folders }) => folders.dismiss(poolFolder.name))
  await house.run(40 * secondMs)
  for (const machine of house) assert.deepEqual(machine.events(), ['begin mass-change', 'end mass-change'])
})

test('wait counts what a laptop had proven before it slept, and nothing newer', async () => {
  using house = await householdOf(['always', 'sometimes'])
  const [nas, laptop] = house
  const wait = () => nas.ask((peer) => peer.wait({ timeoutMs: 2 * minuteMs }))
  await share(nas)
  await put(nas, 'old')
  await nas.ask((peer) => peer.add(streamOf(Buffer.from('a pin'))))
  await wait()
  laptop.sleep()
  await house.run(minuteMs)
  assert.equal((await wait()).folders[0].copies, 1)
  await put(nas, 'new')
  await assert.rejects(wait(), ({ reasons }) => reasons.some(({ kind }) => kind === 'away'))
})

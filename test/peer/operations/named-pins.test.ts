// Names that keep their content, on whole peers in virtual time, with more members than copies.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { contentOf, simulatedCluster, textOf } from '../silence/cluster.ts'

async function started(size = 5, settings = undefined) {
  const machines = await simulatedCluster(size, settings)
  const { call } = machines
  const listed = async (options) => {
    const pins = await call(Array.fromAsync(machines.at(-1).peer.pinList(options)))
    return pins.map(({ cid }) => cid).sort()
  }

  return Object.assign(machines, {
    pinned: () => listed({}),
    trash: () => listed({ removed: true }),
    /** Stores text on the first machine, without a pin. */
    loose: async (text) => (await call(machines[0].peer.add(contentOf(text), { pin: false }))).cid,
    set: (cid, options = {}, at = 0) => call(machines[at].peer.names.set('site', cid, { pin: true, ...options })),
    async collect() {
      await machines.run(60_000)
      for (const { peer } of machines) await call(peer.gc())
    },
  })
}

test('the previous content goes to the trash, and a rollback keeps it again', async () => {
  using machines = await started()
  const [one, two] = [await machines.loose('one'), await machines.loose('two')]

  assert.equal((await machines.set(one)).note, undefined)
  assert.equal((await machines.set(two, {}, 1)).note, undefined)
  assert.deepEqual([await machines.pinned(), await machines.trash()], [[two], [one]])

  await machines.set(one, { copies: 4, wait: 4 }, 2)
  assert.deepEqual([await machines.pinned(), await machines.trash()], [[one], [two]])

  machines.cluster.skip(30 * 86_400_000)
  await machines.collect()
  assert.equal(await machines.call(textOf(machines[3].peer.cat('site'))), 'one')

  await machines.set(await machines.loose('three'))
  const { copies, label } = await machines.call(machines[0].peer.status('site'))
  assert.deepEqual([copies, label], [4, 'name site'])
})

test('a removal and a plain write release the content too', async () => {
  using machines = await started()
  const [one, two] = [await machines.loose('one'), await machines.loose('two')]

  await machines.set(one)
  await machines.call(machines[1].peer.names.remove('site'))
  assert.deepEqual([await machines.pinned(), await machines.trash()], [[], [one]])

  for (const { peer } of machines) {
    await machines.set(two)
    await machines.call(peer.names.set('site', 'closed'))
    await machines.run(10_000)
    assert.deepEqual(await machines.pinned(), [])
  }
})

test('pins of users, restored pins and pins of other names stay, with their labels', async () => {
  using machines = await started()
  const [{ peer }] = machines
  const own = (await machines.call(peer.add(contentOf('own'), { label: 'mine' }))).cid
  const [shared, restored, last] = [await machines.loose('a'), await machines.loose('b'), await machines.loose('c')]
  await machines.call(peer.names.set('other', shared, { pin: true }))

  for (const cid of [restored, own]) await machines.set(cid)
  await machines.call(peer.pinRestore(restored))
  for (const cid of [shared, restored, last]) await machines.set(cid)

  assert.deepEqual(await machines.pinned(), [own, shared, restored, last].sort())
  assert.equal((await machines.call(peer.status(own))).label, 'mine')
})

test('content stays while a plain name points to it', async () => {
  using machines = await started()
  const [{ peer }] = machines
  const [one, two] = [await machines.loose('one'), await machines.loose('two')]
  await machines.set(one)
  await machines.call(peer.names.set('stable', one))

  assert.match((await machines.set(two)).note, /the name 'stable' points to it/)
  await machines.call(peer.names.remove('stable'))
  await machines.run(10_000)
  assert.deepEqual(await machines.pinned(), [two])
})

test('a part of another pin outlives that pin', async () => {
  using machines = await started()
  const [{ peer }] = machines
  const inner = await machines.loose('inner')
  const outer = await machines.call(peer.dag.putValue({ inner: CID.parse(inner) }, {}))

  await machines.set(inner, {}, 1)
  await machines.call(peer.pinRemove(outer.cid, { now: true }))
  await machines.collect()
  assert.equal(await machines.call(textOf(machines[4].peer.cat('site'))), 'inner')
})

test('contended appends leave one pin, and every post', async () => {
  using machines = await started()
  let lostCount = 0
  const append = async (peer, text) => {
    for (;;) {
      const { value, version } = await peer.names.get('feed', { strict: true })
      const post = { text, previous: value && CID.parse(value) }
      try {
        return await peer.dag.putValue(post, { name: 'feed', ifVersion: version })
      } catch (error) {
        if (error.code !== 'VERSION_MISMATCH') throw error
        lostCount++
      }
    }
  }
  const write = async ({ peer }, writer) => {
    for (let at = 0; at < 4; at++) await append(peer, `${writer} ${at}`)
  }

  await machines.call(Promise.all(machines.slice(0, 3).map(write)))
  await machines.collect()
  assert.ok(lostCount > 0)

  const { value } = await machines.call(machines[4].peer.names.get('feed'))
  assert.deepEqual(await machines.pinned(), [value])

  const texts = new Set()
  for (let next = value; next;) {
    const post = await machines.call(machines[4].peer.dag.getValue(`${next}`, {}))
    texts.add(post.text)
    next = post.previous
  }
  assert.equal(texts.size, 12)
})

test('concurrent writes without a version all succeed, and the same value never piles up requests', async () => {
  using machines = await started()
  const cids = [await machines.loose('one'), await machines.loose('two')]
  const write = ({ peer }, at) => peer.names.set('site', cids[at % 2], { pin: true })

  await machines.call(Promise.all(machines.map(write)))
  for (let round = 0; round < 3; round++) await machines.set(cids[0], {}, round)
  await machines.run(10_000)

  assert.deepEqual(await machines.pinned(), [cids[0]])
  const { ids } = await machines.call(machines[0].online.components.pins.requestsOf(CID.parse(cids[0]), {}))
  assert.equal(ids.length, 1)
})

test('the previous content waits for the copies of the new one, also across a restart', async () => {
  using machines = await started(3)
  const [one, two] = [await machines.loose('one'), await machines.loose('two')]
  await machines.set(one, { wait: 3 })

  machines.cluster.crash(machines[1].sim, { power: true })
  await machines.run(60_000)
  assert.match((await machines.set(two)).note, /previous content stays pinned for now/)

  machines.cluster.crash(machines[0].sim, { power: true })
  await machines.call(machines.cluster.start(machines[0].sim))
  await machines.run(120_000)
  assert.deepEqual(await machines.pinned(), [one, two].sort())

  await machines.call(machines.cluster.start(machines[1].sim))
  await machines.run(120_000)
  assert.deepEqual(await machines.pinned(), [two])
})

for (const hasHappened of [false, true]) {
  test(`a crash ${hasHappened ? 'after' : 'before'} the name is set leaves only the named content pinned`, async () => {
    using machines = await started()
    const [one, two] = [await machines.loose('one'), await machines.loose('two')]
    await machines.set(one)

    const { names } = machines[0].online.components
    const set = names.set.bind(names)
    let hasCrashed = false
    names.set = async (...given) => {
      if (hasHappened) await set(...given)
      hasCrashed = true
      await new Promise(() => {})
    }
    void machines[0].peer.names.set('site', two, { pin: true })
    await machines.run(10_000, () => hasCrashed)
    machines.cluster.crash(machines[0].sim, { power: true })

    await machines.call(machines.cluster.start(machines[0].sim))
    await machines.run(120_000)
    assert.deepEqual(await machines.pinned(), [hasHappened ? two : one])
  })
}

test('a write that fails changes nothing and pins nothing', async () => {
  using machines = await started()
  const [{ peer }] = machines
  const [one, two] = [await machines.loose('one'), await machines.loose('two')]
  await machines.set(one, { ifVersion: 'none' })

  const refusals = {
    VERSION_MISMATCH: () => machines.set(two, { ifVersion: 'none' }),
    COPIES_UNAVAILABLE: () => machines.set(two, { copies: 6, wait: 6 }),
    DAG_TOO_LARGE: () => machines.set(two, { maxSize: 1 }),
    REQUEST_INVALID: () => machines.set('some text'),
    PATH_NOT_FOUND: () => machines.set(`${two}/nope`),
    KEY_INVALID: () => machines.call(peer.dag.putValue({}, { name: '' })),
  }
  for (const [code, write] of Object.entries(refusals)) await assert.rejects(write(), { code })
  for (const options of [{ ifVersion: 'none' }, { name: 'a', pin: false }, { name: 'a', expiresMs: 4e12 }])
    await assert.rejects(machines.call(peer.dag.putValue({}, options)), { code: 'REQUEST_INVALID' })
  await assert.rejects(machines.set(two, { pin: false, copies: 2 }), { code: 'REQUEST_INVALID' })

  assert.equal((await machines.call(peer.names.get('site'))).value, one)
  assert.deepEqual([await machines.pinned(), await machines.trash()], [[one], []])
})

test('`replaces` ends neither the pin of a name, nor one that a name is about to point to', async () => {
  using machines = await started()
  const [{ peer }, other] = machines
  const old = (await machines.call(peer.dag.putValue({ edition: 1 }, {}))).cid

  const { names } = other.online.components
  const set = names.set.bind(names)
  const gate = Promise.withResolvers()
  names.set = (...given) => gate.promise.then(() => set(...given))
  const naming = other.peer.names.set('site', old, { pin: true })
  await machines.run(5_000)

  const next = await machines.call(peer.dag.putValue({ edition: 2 }, { replaces: old }))
  assert.match(next.note, /a name keeps it/)
  gate.resolve()
  await machines.call(naming)
  await machines.run(20_000)
  assert.deepEqual(await machines.pinned(), [old, next.cid].sort())

  await machines.call(peer.names.remove('site'))
  await machines.run(120_000)
  assert.deepEqual(await machines.pinned(), [next.cid])
})

test("concurrent edits of a name's own directory do not undo each other", async () => {
  using machines = await started()
  const { cid: first } = await machines.call(machines[0].peer.add({ directory: [] }, { pin: false }))
  const edit = (ref, at) => machines[at].peer.dir.edit(ref, [{ put: `file${at}`, content: 'x' }], { name: 'site' })
  await machines.call(edit(first, 0))

  const outcomes = await machines.call(Promise.allSettled([edit('site', 1), edit('site', 2)]))
  assert.deepEqual(outcomes.map(({ reason }) => reason?.code).sort(), ['VERSION_MISMATCH', undefined])
  assert.deepEqual(await machines.pinned(), [outcomes.find(({ value }) => value).value.cid])
})

test('a part of a name cannot take its place by a slip, but another name can', async () => {
  using machines = await started(1)
  const [{ peer }] = machines
  const edit = (ref, name) => machines.call(peer.dir.edit(ref, [{ put: 'part/file', content: ref }], { name }))
  const { cid } = await edit((await machines.call(peer.add({ directory: [] }, { pin: false }))).cid, 'site')

  await assert.rejects(edit('site/part', 'site'), { code: 'REQUEST_INVALID', message: /edit 'site' itself/ })
  await assert.rejects(machines.set(`${cid}/nope`), { code: 'PATH_NOT_FOUND' })
  await edit('site/part', 'site/draft')
  await edit('site/draft', 'site')

  const plain = await machines.call(peer.dag.putValue({}, { replaces: (await edit('site/', 'site')).cid }))
  assert.equal((await machines.call(peer.status(plain.cid))).label, undefined)
})

test("new content is named although the owners of its pin's record do not answer", async (t) => {
  using machines = await started()
  const { pins } = machines[0].online.components
  const unreached = Object.assign(new Error('too few machines answered'), { code: 'PINS_UNREACHED' })
  t.mock.method(pins, 'requestsOf', () => Promise.reject(unreached), { times: 1 })

  const { cid } = await machines.call(machines[0].peer.dag.putValue({}, { name: 'site' }))
  assert.equal((await machines.call(machines[0].peer.status(cid))).label, 'name site')
})

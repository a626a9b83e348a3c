// Whether a member may stop, on whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { uploadLimits } from '../../../src/peer/buckets/uploads.ts'
import { client } from '../buckets/buckets.ts'
import { contentOf, simulatedCluster, textOf } from '../silence/cluster.ts'

async function kindsAt({ call }, { peer }) {
  const { ok, reasons } = await call(peer.stopCheck())
  assert.equal(ok, reasons.length === 0)

  return [...new Set(reasons.map(({ kind }) => kind))]
}

test('a rolling restart that follows the check keeps everything available', async () => {
  using machines = await simulatedCluster(5)
  const { call, run, cluster } = machines
  await call(machines[0].peer.folders.create('bucket'))
  await call(machines[0].peer.folders.put('bucket', 'file', contentOf('text')))
  const cids = []

  for (const [at, machine] of machines.entries()) {
    for (let tries = 0; (await kindsAt(machines, machine)).length > 0; tries++) {
      assert.ok(tries < 20, JSON.stringify(await call(machine.peer.stopCheck())))
      await run(1_000)
    }
    await call(cluster.stop(machine.sim))

    const next = machines[(at + 1) % machines.length]
    assert.deepEqual((await kindsAt(machines, next)).slice(0, 2), ['quorum', 'majority'])
    for (let name = 0; name < 8; name++) await call(next.peer.names.set(`n${name}`, `${at}`, { strict: true }))
    for (const ref of ['bucket/file', ...cids]) assert.match(await call(textOf(next.peer.cat(ref))), /^text/)
    cids.push((await call(next.peer.add(contentOf(`text ${at}`)))).cid)

    await cluster.startAll([machine.sim])
  }
})

test('the check passes while clients keep writing through every member', async () => {
  using machines = await simulatedCluster(6)
  const { call, run } = machines
  await call(machines[0].peer.folders.create('data'))
  await run(5_000)

  let writes = 0
  const write = async () => {
    const id = `write ${writes++}`
    const machine = machines[writes % machines.length]
    const { peer } = machine
    await call(Promise.all([client(machine, 'data').put(id, id), peer.add(contentOf(id)), peer.names.set('hot', id)]))
    await run(200)
  }
  while (writes < 12) await write()

  for (const { peer } of machines) {
    let isRunning = true
    const checking = peer.stopCheck().finally(() => {
      isRunning = false
    })
    while (isRunning) await write()

    assert.deepEqual((await checking).reasons, [])
  }
})

test('a member that has just frozen does not count, and another of its zone may still stop', async () => {
  using machines = await simulatedCluster(6)
  for (const [at, { peer }] of machines.entries()) await machines.call(peer.config('zone', `zone${at % 3}`))
  await machines.run(60_000)
  await machines.call(machines[0].peer.add(contentOf('a'), { wait: 3 }))
  machines.freeze(0)

  const { reasons } = await machines.call(machines[1].peer.stopCheck())
  assert.deepEqual([reasons[0].kind, reasons[0].peers], ['quorum', [machines[0].sim.peer]])

  await machines.run(60_000)
  assert.deepEqual(await kindsAt(machines, machines[3]), [])
})

test('the only holder must stay, also if the other has lost its copy unnoticed', async (t) => {
  using machines = await simulatedCluster(4)
  const { call, 0: adder } = machines
  const holdersOf = async (cid) => {
    const { holders } = await call(adder.peer.status(cid))
    return machines.filter(({ sim }) => holders.includes(sim.peer))
  }

  const { cid } = await call(adder.peer.add(contentOf('a'), { offload: true, copies: 1 }))
  const [first] = await holdersOf(cid)
  assert.deepEqual([await kindsAt(machines, first), await kindsAt(machines, adder)], [['content'], []])

  await call(adder.peer.pinSet(cid, { copies: 2 }))
  await machines.run(30_000)
  assert.deepEqual(await kindsAt(machines, first), [])

  const second = (await holdersOf(cid)).find((one) => one !== first)
  t.mock.method(second.store, 'get', () => Promise.reject(new Error('unreadable')))
  assert.deepEqual(await kindsAt(machines, first), ['content'])
})

test('no member may stop while the votes move', async () => {
  using machines = await simulatedCluster(4)
  await machines.call(machines[3].peer.config('zone', 'elsewhere'))
  assert.ok((await kindsAt(machines, machines[3])).includes('transition'))

  await machines.run(60_000)
  assert.deepEqual(await kindsAt(machines, machines[3]), [])
})

test('private folders and storage machines are checked too', async () => {
  using machines = await simulatedCluster(4)
  const { call, 0: reader, 3: storage } = machines
  await call(reader.peer.role(storage.sim.peer, 'storage'))
  await call(reader.peer.folders.create('diary', { private: true }))
  await call(reader.peer.folders.put('diary', 'file', contentOf('text')))
  await machines.run(120_000)
  const { reasons } = await call(reader.peer.stopCheck())
  assert.match(reasons[0].message, /^no other reader of the folder diary exists; 'potluck folder grant diary/)

  await call(reader.peer.folders.grant('diary', machines[1].sim.peer))
  await machines.run(120_000)
  for (const { peer } of machines) assert.deepEqual((await call(peer.stopCheck())).reasons, [])

  machines.freeze(1)
  assert.ok((await kindsAt(machines, storage)).includes('quorum'))
})

test('the check waits for an active multipart upload, and ignores an abandoned one', async () => {
  using machines = await simulatedCluster(4)
  const { call, run, 0: receiver } = machines
  const { uploads } = receiver.peer
  const bucket = client(receiver, 'data')
  await call(receiver.peer.folders.create('data'))
  await call(bucket.putPart('abandoned', 1))
  await run(uploadLimits.activeMs)
  assert.deepEqual(await kindsAt(machines, receiver), [])

  await call(bucket.putPart('busy', 1))
  assert.deepEqual([await kindsAt(machines, receiver), await kindsAt(machines, machines[1])], [['uploads'], []])

  await call(bucket.putPart('busy', 2))
  const checking = receiver.peer.stopCheck()
  await run(5_000)
  const busy = uploads.multipart().find(({ key }) => key === 'busy')
  await call(uploads.complete(busy, () => bucket.put('busy', 'text')))
  assert.deepEqual((await call(checking)).reasons, [])
})

test('a lone machine is needed once it has data, and the check never stops it', async () => {
  using machines = await simulatedCluster(1)
  const [{ peer }] = machines
  await machines.call(peer.stop({ check: true }))
  await machines.call(peer.add(contentOf('a')))

  await assert.rejects(machines.call(peer.stop({ check: true })), { code: 'STILL_NEEDED' })
})

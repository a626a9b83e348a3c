// Changing the copies of existing pins, on whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { contentOf, simulatedCluster } from '../silence/cluster.ts'

const keepersOf = (machines, cid) => machines.filter(({ online }) => online.components.roots.has(CID.parse(cid)))
const listed = (machines, options) => machines.call(Array.fromAsync(machines[0].peer.pinList(options)))

test('copies are raised, and lowered only when confirmed; the label, the expiry and the trash still work', async () => {
  using machines = await simulatedCluster(5)
  const { call, run, 0: adder, 1: other } = machines
  const expiresMs = Date.UTC(2100, 0)
  const { cid } = await call(adder.peer.add(contentOf('a'), { label: 'a', offload: true, copies: 3, expiresMs }))
  const { cid: single } = await call(adder.peer.add(contentOf('b'), { copies: 1 }))
  const { expires } = await call(other.peer.status(cid))

  await assert.rejects(call(other.peer.pinSet(undefined, { all: true, copies: 2 })), { code: 'CONFIRMATION_NEEDED' })
  await assert.rejects(call(other.peer.pinSet(cid, { copies: 2, isByKey: true })), { code: 'ACCESS_DENIED' })
  assert.equal((await call(other.peer.status(single))).copies, 1)
  for (const options of [{}, { copies: 2, all: true }])
    await assert.rejects(call(other.peer.pinSet(cid, options)), { code: 'REQUEST_INVALID' })

  for (const copies of [4, 1, 2]) {
    await call(other.peer.pinSet(undefined, { all: true, copies, lower: true }))
    await run(30_000)
    const pin = await call(other.peer.status(cid))
    assert.deepEqual(
      [pin.held, keepersOf(machines, cid).length, pin.label, pin.expires],
      [copies, copies, 'a', expires],
    )
    assert.ok(keepersOf(machines, single).includes(adder))
  }

  await call(adder.peer.pinRemove(single))
  await assert.rejects(call(other.peer.pinSet([cid, single], { copies: 3 })), { code: 'NOT_PINNED' })
  assert.equal((await call(other.peer.pinRestore(single))).copies, 2)
})

test('no surplus copy is released while the remaining holder is silent', async () => {
  using machines = await simulatedCluster(5)
  const { call, run, 0: adder } = machines
  const { cid } = await call(adder.peer.add(contentOf('a'), { offload: true, copies: 1 }))
  const [first] = keepersOf(machines, cid)
  await call(adder.peer.pinSet(cid, { copies: 3 }))
  await run(30_000)

  machines.freeze(machines.indexOf(first))
  await call(adder.peer.pinSet(cid, { copies: 1, lower: true }))
  await run(60_000)
  assert.equal(keepersOf(machines, cid).length, 3)

  await machines.thaw()
  await run(60_000)
  assert.equal(keepersOf(machines, cid).length, 1)
})

test('concurrent changes agree, and never undo a removal', async () => {
  using machines = await simulatedCluster(5)
  const { call, run } = machines
  const [a, b] = machines.map(({ peer }) => peer)

  const { cid: kept } = await call(a.add(contentOf('kept'), { wait: 3 }))
  await call(Promise.all([a.pinSet(kept, { copies: 2, lower: true }), b.pinSet(kept, { copies: 4 })]))
  await call(b.pinSet(kept, { copies: 1, lower: true }))

  for (let at = 0; at < 16; at++) {
    const { cid } = await call(a.add(contentOf(`${at}`), { wait: 3 }))
    const setting = b.pinSet(cid, { copies: 4 }).catch(({ code }) => assert.equal(code, 'NOT_PINNED'))
    await run(at)
    await call(Promise.all([setting, a.pinRemove(cid, { force: true, now: at % 2 === 0 })]))
  }
  await run(30_000)

  assert.deepEqual(
    (await listed(machines)).map(({ cid, held }) => [cid, held]),
    [[kept, 1]],
  )
  assert.equal((await listed(machines, { removed: true })).length, 8)
})

test('a member may only raise the copies, and nothing changes while pins may be hidden', async () => {
  using machines = await simulatedCluster(5)
  const { call, run, 0: admin, 1: member } = machines
  const { cid } = await call(admin.peer.add(contentOf('a'), { wait: 3 }))
  await call(admin.peer.role(member.sim.peer, 'member'))
  await run(10_000)

  await call(member.peer.pinSet(cid, { copies: 4 }))
  await assert.rejects(call(member.peer.pinSet(cid, { copies: 2, lower: true })), { code: 'ROLE_REFUSED' })
  assert.match((await call(admin.peer.pinSet(cid, { copies: 2, lower: true }))).notes.join(), /custody/)

  machines.freeze(2, 3, 4)
  await assert.rejects(call(admin.peer.pinSet(undefined, { all: true, copies: 5 })), { code: 'PINS_UNREACHED' })
})

test('the name of a folder is refused as such', async () => {
  using machines = await simulatedCluster(1)
  const [{ peer }] = machines
  await machines.call(peer.folders.create('bucket'))
  await machines.call(peer.folders.put('bucket', 'file', contentOf('text')))

  await assert.rejects(machines.call(peer.pinSet('bucket', { copies: 4 })), /belongs to a folder/)
})

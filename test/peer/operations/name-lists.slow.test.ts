// Paging through names, and finding those that point at a pin, on whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Replica } from '../../../src/content/records/replica.ts'
import { contentOf, simulatedCluster } from '../silence/cluster.ts'

async function withNames(size, count) {
  const machines = await simulatedCluster(size)
  const names = Array.from({ length: count }, (_, at) => `users/${String(at).padStart(4, '0')}`)
  await machines.call(Promise.all(names.map((name) => machines[0].peer.names.set(name, 'text'))))
  await machines.run(30_000)

  return Object.assign(machines, { names })
}

test('pages of names have every name once, and fail if members may hide some', async () => {
  using machines = await withNames(5, 90)
  const { call, names } = machines
  const { list, remove } = machines[1].peer.names
  const page = (options) => call(Array.fromAsync(list('users/', options), ({ name }) => name))
  await call(Promise.all(names.splice(10, 40).map((name) => remove(name))))

  const paged = []
  for (let next = await page({ limit: 7 }); next.length > 0; next = await page({ limit: 7, after: next.at(-1) }))
    paged.push(next)
  assert.deepEqual([paged.flat(), paged.length], [names, 8])
  assert.deepEqual(await page({ after: 'users/0087x' }), names.slice(-2))
  assert.deepEqual([await page({ after: 'a', limit: 1 }), await page({ after: 'z' })], [names.slice(0, 1), []])
  await assert.rejects(page({ after: 'x'.repeat(5_000) }), { code: 'KEY_INVALID' })

  machines.freeze(2, 3, 4)
  await assert.rejects(page({ limit: 1 }), { code: 'QUORUM_UNAVAILABLE' })
})

test('removing a pin finds its names without transferring the others', async () => {
  using machines = await withNames(5, 400)
  const {
    call,
    0: { peer },
    3: other,
  } = machines
  const sentBytes = () => machines.reduce((sum, { sim }) => sum + sim.machine.sentBytes, 0)
  const costOf = async (work) => {
    const before = sentBytes()
    await call(work())
    return sentBytes() - before
  }
  const [early, late, unnamed] = await call(Promise.all(['a', 'b', 'c'].map((text) => peer.add(contentOf(text)))))

  await call(other.peer.names.set('users/0399', `/ipfs/${early.cid}/a`))
  await assert.rejects(call(peer.pinRemove(early.cid)), { code: 'STILL_NAMED', message: /users\/0399/ })
  await call(other.peer.names.set('users/0001', late.cid))
  await assert.rejects(call(peer.pinRemove(late.cid)), { code: 'STILL_NAMED', message: /users\/0001/ })

  await call(other.peer.names.set('users/0399', late.cid))
  await call(peer.pinRemove(early.cid))
  await call(other.peer.names.remove('users/0001'))
  await assert.rejects(call(peer.pinRemove(late.cid)), { code: 'STILL_NAMED', message: /users\/0399/ })

  await machines.run(30_000)
  const listing = await costOf(() => Array.fromAsync(peer.names.list()))
  const removing = await costOf(() => peer.pinRemove(unnamed.cid))
  assert.ok(removing < listing / 10, `${removing} bytes, and ${listing} for a listing`)
})

test('a member that has missed the move of a name does not keep its old pin', async (t) => {
  using machines = await withNames(3, 1)
  const {
    call,
    0: { peer },
    2: behind,
  } = machines
  const { cid } = await call(peer.add(contentOf('a')))
  await call(peer.names.set('site', cid, { w: 'all' }))

  const { merge } = Replica.prototype
  const spy = t.mock.method(Replica.prototype, 'read')
  const peek = () => behind.peer.rpc.deps.needOnline().components.names.peek('site').value
  assert.equal(peek(), cid)
  const stale = spy.mock.calls.at(-1).this
  t.mock.method(stale, 'merge', function (key, ...rest) {
    return key === 'name/site' ? Promise.reject(new Error('lost')) : merge.call(this, key, ...rest)
  })

  await call(peer.names.set('site', 'closed'))
  await call(peer.pinRemove(cid))
  assert.equal(peek(), cid)
})

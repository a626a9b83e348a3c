// The pins of an open peer expire. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { contentOf, simulatedCluster } from '../../peer/silence/cluster.ts'
import { addText, homesFor, open } from './homes.ts'

const minute = 60_000
const hour = 60 * minute

async function started() {
  const machines = await simulatedCluster(1, () => open)
  const { call } = machines
  const [machine] = machines
  const pins = () => call(Array.fromAsync(machine.peer.pinList()))

  return Object.assign(machines, {
    machine,
    pins,
    pinned: async () => (await pins()).map(({ cid }) => cid).sort(),
    add: (text, options = {}) => call(machine.peer.add(contentOf(text), options)),
    after: (ms) => ({ expiresMs: machine.peer.rpc.deps.clock.nowMs() + ms }),
    async survivesGc(cid) {
      await call(machine.peer.gc())
      return machine.peer.rpc.deps.store.has(CID.parse(cid))
    },
  })
}

test('a pin ends at its time, also after a power cut, and its content is collected', async () => {
  using peer = await started()
  const soon = await peer.add('soon', peer.after(minute))
  const later = await peer.add('later', peer.after(hour))
  assert.ok((await peer.pins()).every(({ expires }) => expires !== undefined))

  await peer.run(2 * minute)
  assert.deepEqual(await peer.pinned(), [later.cid])
  assert.equal(await peer.survivesGc(soon.cid), false)

  peer.cluster.crash(peer.machine.sim, { power: true })
  await peer.cluster.startAll([peer.machine.sim])
  await peer.run(hour)
  assert.deepEqual(await peer.pinned(), [])
})

test('the latest expiry applies, and a pin without one is the latest', async () => {
  using peer = await started()
  const results = {}
  for (const [text, first, second] of [
    ['kept, then expiring', {}, peer.after(minute)],
    ['expiring, then kept', peer.after(minute), {}],
    ['shortened', peer.after(hour), peer.after(minute)],
    ['extended', peer.after(minute), peer.after(hour)],
  ]) {
    await peer.add(text, first)
    results[text] = await peer.add(text, second)
  }

  const overruled = Object.keys(results).filter((text) => results[text].overruled?.includes('expiry'))
  assert.deepEqual(overruled, ['kept, then expiring', 'shortened'])
  assert.match(results.shortened.note, /already pinned/)

  await peer.run(10 * minute)
  assert.equal((await peer.pins()).length, 4)
  await peer.run(hour)
  assert.deepEqual(await peer.pinned(), [results['kept, then expiring'].cid, results['expiring, then kept'].cid].sort())
})

test('an expiry ends with its pin', async () => {
  using peer = await started()
  const { cid } = await peer.add('again', peer.after(minute))
  await peer.call(peer.machine.peer.pinRemove(cid))
  await peer.call(peer.machine.peer.pinAdd(cid))

  await peer.run(10 * minute)
  assert.deepEqual(await peer.pinned(), [cid])
})

test('an expiry waits for a name, unless that came with it', async () => {
  using peer = await started()
  const { names } = peer.machine.peer
  const release = await peer.add('release', peer.after(minute))
  const nightly = await peer.add('nightly', { ...peer.after(minute), expiresWith: 'nightly' })
  await peer.call(names.set('release', release.cid))
  await peer.call(names.set('nightly', nightly.cid))

  await peer.run(10 * minute)
  assert.deepEqual(
    (await peer.pins()).map(({ cid, waitsFor }) => [cid, waitsFor]),
    [[release.cid, 'release']],
  )

  await peer.call(names.remove('release'))
  await peer.run(15 * minute)
  assert.deepEqual(await peer.pinned(), [])
})

test('a clock that jumps ahead ends a pin, but its content stays for the whole period', async () => {
  using peer = await started()
  const { cid } = await peer.add('for five hours', peer.after(5 * hour))
  peer.cluster.skew(peer.machine.sim, 1_000 * hour)

  await peer.run(hour)
  assert.deepEqual(await peer.pinned(), [])
  assert.equal(await peer.survivesGc(cid), true)

  await peer.run(5 * hour)
  assert.equal(await peer.survivesGc(cid), false)
})

test('a cluster takes over an expiry, and a later pin without one survives the way back', async (t) => {
  const { start } = await homesFor(t)
  const expiresOf = async (peer, cid) => (await peer.status(cid)).expires?.slice(0, 4)
  let peer = await start('a', open)
  const cid = await addText(peer, 'for a while', { expiresMs: Date.UTC(2100, 5, 15) })
  await peer.close()

  peer = await start('a', { network: 'private' })
  await peer.pinSet(cid, { copies: 4 })
  assert.equal(await expiresOf(peer, cid), '2100')
  await peer.pinAdd(cid)
  await peer.close()

  peer = await start('a', { ...open, yes: true })
  assert.equal(await expiresOf(peer, cid), undefined)
})

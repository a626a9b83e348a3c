// Content that is pinned twice: under both CID versions, or with fewer copies or an earlier expiry.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cidsOf, isWanted, mergePins, withCidVersion, withRequest } from '../../../src/content/pins/pin.ts'
import { removedVersion } from '../../../src/content/pins/trash.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { invited, link, temporary } from '../../interfaces/library/peers.ts'
import { Cluster, eventually, offline } from '../../twins/cluster.ts'

async function addAsV0(peer) {
  const added = await peer.add(Buffer.from('a photo'), { profile: 'unixfs-v0-2015' })
  return [added.cid, link(added).toV1().toString()]
}

async function listed(peer, options = {}) {
  const pins = await Array.fromAsync(peer.pinList(options))
  return pins.flatMap(({ cid, alsoAs }) => (alsoAs ? [cid, alsoAs] : [cid])).sort()
}

for (const network of ['private', 'open'])
  test(`${network} network: one CID version is removed alone, and either removes the last`, async () => {
    await using peer = await temporary({ network, bootstrap: [] })
    for (const at of [0, 1]) {
      const cids = await addAsV0(peer)
      await peer.pinAdd(cids[1])
      assert.deepEqual(await listed(peer), cids)

      const { alsoAs, final } = await peer.pinRemove(cids[at], { now: true })
      await peer.gc()
      assert.equal(final, network === 'open' || undefined)
      assert.equal(alsoAs, cids[1 - at])
      assert.deepEqual(await listed(peer), [alsoAs])
      assert.ok((await peer.stat(alsoAs, { offline: true })).local)

      await peer.pinRemove(cids[at], { now: true })
      assert.deepEqual(await listed(peer), [])
    }
  })

test("another member's CID version survives the trash, a restore and a final removal", async () => {
  await using a = await temporary()
  await using b = await invited(a)
  const [v0, v1] = await addAsV0(a)
  await b.pinAdd(v1, { wait: 2 })

  await b.pinRemove(v0)
  assert.deepEqual([await listed(a), await listed(a, { removed: true })], [[v1], [v0]])

  await a.pinRestore(v0)
  assert.deepEqual(await listed(b), [v0, v1])

  await a.pinRemove(v0)
  await a.pinRemove(v0, { now: true })
  assert.deepEqual([await listed(b), await listed(b, { removed: true })], [[v1], []])
})

test('a request of an earlier release keeps its CID version, also through a concurrent write', () => {
  const { cid } = Block.of(codecs.dagPb, Uint8Array.of(10, 2, 8, 1))
  const versions = [cid.toV0(), cid.toV1()]
  const request = (id) => ({ id, by: 'self', copies: 3, offload: false })
  for (const [first, second] of [versions, versions.toReversed()]) {
    const stored = withRequest(undefined, first, 1, request('old'))
    assert.ok(!isWanted(removedVersion(stored, second.version, 0, 0)))

    const addTo = (pin) => withRequest(pin, second, 1, request(withCidVersion('new', second)))
    for (const both of [addTo(stored), mergePins(stored, addTo(undefined))])
      assert.deepEqual(cidsOf(both), { cid: `${first}`, alsoAs: `${second}` })
  }
})

test('asking for fewer copies or an earlier expiry gets a note, whose advice works', async () => {
  await using peer = await temporary()
  const inDays = (days) => Date.now() + days * 86_400_000
  const { cid } = await peer.add(Buffer.from('loose'), { pin: false })
  for (const pin of [
    (options) => peer.add(Buffer.from('added'), options),
    (options) => peer.dag.put({ a: 1 }, options),
    (options) => peer.pinAdd(cid, options),
  ]) {
    const first = await pin({ expiresMs: inDays(9) })
    assert.equal(first.note, undefined)
    assert.match((await pin({ expiresMs: inDays(1) })).note, /does not expire until/)
    assert.match((await pin({ copies: 1, wait: 1 })).note, /keeps 3 copies instead of 1/)
    assert.match((await pin({ expiresMs: inDays(1) })).note, /does not expire;/)

    await peer.pinRemove(first.cid)
    assert.equal((await pin({ copies: 1, expiresMs: inDays(1) })).note, undefined)
  }
})

test('pinning without a running peer counts even if the content is stored for another pin', async () => {
  await using machines = new Cluster()
  const machine = await machines.start('desk')
  const [v0, v1] = await addAsV0(machine.peer)
  const trashed = await machine.peer.add(Buffer.from('trashed'))
  const expiring = await machine.peer.add(Buffer.from('expiring'), { expiresMs: Date.now() + 86_400_000 })
  await machine.peer.pinRemove(trashed.cid)
  await machine.stop()

  const wanted = [v1, trashed.cid, expiring.cid].sort()
  {
    await using stopped = await offline(machine)
    for (const cid of wanted) await stopped.pinAdd(cid)
  }

  await machine.start()
  assert.equal((await machine.peer.pinRemove(v0, { now: true })).alsoAs, v1)
  await eventually('all are pinned without an expiry', async () => {
    const pins = await Array.fromAsync(machine.peer.pinList())
    return pins.filter(({ cid, expires }) => wanted.includes(cid) && !expires).length === 3
  })

  for (const cid of wanted) await machine.peer.pinRemove(cid)
  await machine.stop()
  await machine.start()
  for (const cid of wanted) await assert.rejects(machine.peer.pinRemove(cid), { code: 'NOT_PINNED' })
})

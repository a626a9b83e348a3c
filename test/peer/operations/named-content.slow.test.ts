// What a name of any kind points to stays. Expiry is tested in virtual time, with more members than copies.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { releaseInheritor } from '../../../src/peer/ground/pins/replace/handover.ts'
import { nameWriteRows } from '../../../src/peer/ground/pins/replace/jobs.ts'
import { serve } from '../../interfaces/kubo/client.ts'
import { Cluster, clusterOf, eventually } from '../../twins/cluster.ts'
import { contentOf, simulatedCluster } from '../silence/cluster.ts'

const minute = 60_000

async function started() {
  const machines = await simulatedCluster(5)
  const { call } = machines
  const pins = () => call(Array.fromAsync(machines[3].peer.pinList()))

  return Object.assign(machines, {
    pins,
    pinned: async () => (await pins()).map(({ cid }) => cid),
    async add(text, options = {}) {
      return (await call(machines[0].peer.add(contentOf(text), options))).cid
    },
    inAMinute: () => ({ expiresMs: machines[0].peer.rpc.deps.clock.nowMs() + minute }),
  })
}

for (const [kind, point] of [
  ['name', (peer, cid) => peer.names.set('release', cid)],
  ["member's IPNS name", (peer, cid) => peer.names.publish(cid)],
])
  test(`an expiry and a removal wait for a ${kind}`, async () => {
    using machines = await started()
    const cid = await machines.add('build', machines.inAMinute())
    const other = await machines.add('other')
    await machines.call(point(machines[1].peer, cid))

    await machines.run(10 * minute)
    const { waitsFor } = (await machines.pins()).find((pin) => pin.cid === cid)
    assert.match(waitsFor, kind === 'name' ? /^release$/ : /^\/ipns\/k/)
    assert.equal((await machines.call(machines[2].peer.status(cid))).waitsFor, waitsFor)
    await assert.rejects(machines.call(machines[2].peer.pinRemove(cid)), { code: 'STILL_NAMED' })

    await machines.call(point(machines[1].peer, other))
    await machines.run(15 * minute)
    assert.deepEqual(await machines.pinned(), [other])
  })

test('an expiry does not wait for the name that came with it, but for any other', async () => {
  using machines = await started()
  const cids = []
  // With this many, all names are listed at once.
  for (let at = 0; at < 6; at++) {
    cids.push(await machines.add(`build ${at}`, { ...machines.inAMinute(), expiresWith: `nightly/${at}` }))
    await machines.call(machines[0].peer.names.set(`nightly/${at}`, cids[at]))
  }
  await machines.call(machines[1].peer.names.set('release', `${cids[2]}/inside`))

  const waits = (await machines.pins()).flatMap(({ cid, waitsFor }) => (waitsFor ? [[cid, waitsFor]] : []))
  assert.deepEqual(waits, [[cids[2], 'release']])
  await machines.run(5 * minute)
  assert.deepEqual(await machines.pinned(), [cids[2]])
})

const pinnedAt = async (peer) => (await Array.fromAsync(peer.pinList())).map(({ cid }) => cid).sort()

test('a leaving member hands over the releases that have to wait', async () => {
  await using machines = await clusterOf([{}, {}])
  const [other, leaver] = machines.map(({ peer }) => peer)
  const put = async (value, options) => (await leaver.dag.put(value, options)).cid

  const [named, replaced] = [await put(1, { name: 'site' }), await put(2, {})]
  await other.names.set('staging', named, { w: 'all' })
  await other.names.set('backup', replaced, { w: 'all' })
  const successors = [await put(3, { name: 'site' }), await put(4, { replaces: replaced })].sort()

  assert.equal((await leaver.leave()).unreleased, undefined)
  assert.equal((await pinnedAt(other)).length, 4)

  for (const name of ['staging', 'backup']) await other.names.remove(name)
  await eventually('both are released', async () => (await pinnedAt(other)).join() === successors.join())
})

test('an open peer keeps what its IPNS keys name, and pin/update releases it once the name has moved', async () => {
  await using machines = new Cluster()
  const machine = await machines.start('open', { network: 'open', bootstrap: [] })
  await using api = await serve(machine)
  const { peer } = machine
  const add = async (text) => (await peer.add(Buffer.from(text))).cid
  const [old, next] = [await add('old'), await add('next')]
  await peer.ipns.create('www')
  await peer.names.publish(old, { key: 'www' })

  await assert.rejects(peer.pinRemove(old), { code: 'STILL_NAMED' })
  await assert.rejects(api.rpc(`pin/rm?arg=${old}`), /points to it/)
  await api.rpc(`pin/update?arg=${old}&arg=${next}`)
  assert.deepEqual(await pinnedAt(peer), [old, next].sort())

  await peer.names.publish(next, { key: 'www' })
  await eventually('the old pin ends', async () => (await pinnedAt(peer)).join() === next)
})

test("a job that a member hands over does not get an admin's rights", async () => {
  const taken = []
  const inherit = releaseInheritor({ namedPins: { pending: { postpone: async (job) => taken.push(job.isByKey) } } })
  const row = nameWriteRows.encode({ name: 'site', previous: [], isOffloaded: false, isByKey: false })

  for (const isFromAdmin of [true, false]) await inherit({ kind: 'nameWrite', row }, { isFromAdmin })
  assert.deepEqual(taken, [false, true])
})

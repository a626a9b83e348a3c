// A member never takes back a takedown or an `unpublish` that it has learned of, whatever the replicas that still
// answer have missed. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { publicationKey } from '../../../src/content/pins/pin.ts'
import { AntiEntropyWorker } from '../../../src/content/records/anti-entropy.ts'
import { HintDelivery } from '../../../src/content/records/hint-delivery.ts'
import { parseIpnsName } from '../../../src/core/ipns-name.ts'
import { newIdentity } from '../../../src/network/p2p/identity.ts'
import { Ed25519Signer } from '../../../src/network/p2p/signer.ts'
import { contentOf, simulatedCluster } from '../silence/cluster.ts'

const realSigner = new Ed25519Signer(newIdentity())

/** The signatures of simulated machines are imitations, but those of IPNS keys are real. */
function acceptRealSignatures({ online }) {
  const { signer } = online.host
  const verify = signer.verify.bind(signer)
  signer.verify = (...given) => verify(...given) || realSigner.verify(...given)
}

/** The second machine has a public gateway. It serves `denied`, `unpublished` and `kept`. */
async function servingCluster(size, seed) {
  const settings = (at) => (at === 1 ? { 'public.gateway': '127.0.0.1:0' } : {})
  const machines = await simulatedCluster(size, settings, { seed })
  const { call, run, cluster } = machines
  const [admin, server] = machines
  const gateway = () => server.peer.publicGateway
  gateway().listensAt('http://gateway')

  const cids = {}
  for (const name of ['denied', 'unpublished', 'kept']) {
    cids[name] = (await call(admin.peer.add(contentOf(name)))).cid
    await call(admin.peer.publish(cids[name]))
  }
  await run(10_000)

  const isServed = (cid) => gateway().reading.isHere(cid) && !server.online.components.takedowns.guard.refuses(cid)
  const served = () => Object.keys(cids).filter((name) => isServed(CID.parse(cids[name])))
  assert.deepEqual(served(), ['denied', 'unpublished', 'kept'])

  const stop = (...stopped) => call(Promise.all(stopped.map(({ sim }) => cluster.stop(sim))))
  const start = (...started) => cluster.startAll(started.map(({ sim }) => sim))
  return Object.assign(machines, { cids, served, stop, start })
}

/** As an admin does that has not heard of the name. Any other refuses to unpublish what a key names. */
function removePublication({ online }, { kept }) {
  return online.components.records.remove(publicationKey(CID.parse(kept)))
}

/** Keeps replicas from catching up, as a long backlog does. The returned function ends that. */
function holdRepairs(t) {
  const mocks = [
    t.mock.method(HintDelivery.prototype, 'step', async () => ({ next: 'later', delayMs: 1_000 })),
    t.mock.method(AntiEntropyWorker.prototype, 'compareWith', async () => 0),
  ]
  return () => {
    for (const { mock } of mocks) mock.restore()
  }
}

for (const [size, seed] of [
  [3, 1],
  [4, 2],
])
  test(`what a returned member of ${size} has learned stays in force after a restart`, async (t) => {
    using machines = await servingCluster(size, seed)
    const { call, run, cluster, cids, served, stop, start } = machines
    const [admin, server, ...others] = machines

    await stop(server, ...others)
    await run(60_000)
    await call(admin.peer.deny.add(cids.denied))
    await call(admin.peer.unpublish(cids.unpublished))

    const resumeRepairs = holdRepairs(t)
    await start(server)
    await run(60_000)
    assert.deepEqual(served(), ['kept'])
    cluster.crash(admin.sim, { power: true })
    resumeRepairs()

    cluster.crash(server.sim, { power: true })
    await start(server)
    await run(60_000)
    const whenAlone = served()

    await start(...others)
    await run(120_000)
    assert.deepEqual([whenAlone, served()], [['kept'], ['kept']])

    await start(admin)
    await run(60_000)
    await call(admin.peer.deny.remove(cids.denied))
    await call(admin.peer.publish(cids.unpublished))
    await run(10_000)
    assert.deepEqual(served(), ['denied', 'unpublished', 'kept'], 'newer records end both')
  })

for (const [what, end] of [
  ['key was removed', ({ peer }) => peer.ipns.remove('www', { yes: true })],
  ['content was unpublished', removePublication],
])
  test(`an IPNS name whose ${what} does not return after a restart`, async (t) => {
    // With this seed the admin is one of the three owners of the key's record, and so can remove it alone.
    using machines = await servingCluster(4, 1)
    const { call, run, cluster, cids, stop, start } = machines
    const [admin, server, ...others] = machines

    machines.forEach(acceptRealSignatures)
    await call(admin.peer.ipns.create('www'))
    const { name } = await call(admin.peer.names.publish(cids.kept, { key: 'www' }))
    const isShown = async () => {
      acceptRealSignatures(server)
      await run(600_000)
      return (await call(server.peer.publicGateway.reading.ipns(parseIpnsName(name)))) !== undefined
    }
    assert.equal(await isShown(), true)

    await stop(server, ...others)
    await run(60_000)
    await call(end(admin, cids))
    holdRepairs(t)
    await start(server)
    assert.equal(await isShown(), false)

    cluster.crash(admin.sim, { power: true })
    await stop(server)
    await start(server, ...others)
    assert.equal(await isShown(), false)
  })

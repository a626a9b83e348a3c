// A name outlives its publisher, in virtual time and with more members than copies.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { newIdentity } from '../../../../src/network/p2p/identity.ts'
import { Ed25519Signer } from '../../../../src/network/p2p/signer.ts'
import { contentOf, simulatedCluster } from '../../silence/cluster.ts'

const lifetimeMs = 120_000
const realSigner = new Ed25519Signer(newIdentity())

/** The signatures of simulated machines are imitations, but those of IPNS keys are real. */
function acceptRealSignatures({ peer }) {
  const { signer } = peer.rpc.deps.needOnline().host
  const verify = signer.verify.bind(signer)
  signer.verify = (...given) => verify(...given) || realSigner.verify(...given)
}

test('other admins renew a record with its sequence number, also one that joined after the key was made', async () => {
  using machines = await simulatedCluster(4)
  const { call, run, cluster } = machines
  const [maker] = machines
  machines.forEach(acceptRealSignatures)
  const { cid } = await call(maker.peer.add(contentOf('site')))
  await call(maker.peer.publish(cid))
  await call(maker.peer.ipns.create('www'))
  const first = await call(maker.peer.names.publish(cid, { key: 'www', lifetimeMs }))

  cluster.crash(maker.sim, { power: true })
  const late = await machines.join()
  acceptRealSignatures(late)
  await run(2 * lifetimeMs)
  assert.partialDeepStrictEqual(await call(late.peer.names.resolve(first.name)), {
    value: first.value,
    sequence: first.sequence,
  })

  const secret = await call(Array.fromAsync(machines[1].peer.ipns.export('www')))
  assert.deepEqual(await call(Array.fromAsync(late.peer.ipns.export('www'))), secret)
})

test('one of two members renews a record without a majority', async () => {
  using machines = await simulatedCluster(2)
  const { call, run, cluster } = machines
  const [maker, other] = machines
  machines.forEach(acceptRealSignatures)
  const { cid } = await call(maker.peer.add(contentOf('site')))
  await call(maker.peer.publish(cid))
  await call(maker.peer.ipns.create('www'))
  const { name } = await call(maker.peer.names.publish(cid, { key: 'www', lifetimeMs }))

  cluster.crash(maker.sim, { power: true })
  await run(3 * lifetimeMs)
  assert.equal((await call(other.peer.names.resolve(name))).value, `/ipfs/${cid}`)
  assert.equal((await call(other.peer.names.publish(cid, { key: 'www' }))).name, name)
})

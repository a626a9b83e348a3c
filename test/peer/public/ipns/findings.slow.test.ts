// What `status` and `doctor` say about IPNS keys and names.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { shortText } from '../../../../src/cli/commands/status.ts'
import { Cluster, eventually, settle } from '../../../twins/cluster.ts'

const causesIn = ({ findings = [] }) => findings.map(({ cause }) => cause).filter((cause) => cause.startsWith('ipns'))

test('an open peer reports a key that was never exported, and a name whose content is gone', async () => {
  await using machines = new Cluster()
  const { peer } = await machines.start('open', { network: 'open', bootstrap: [] })
  const { cid } = await peer.add(Buffer.from('site'))
  await peer.ipns.create('www')
  await peer.names.publish(cid, { key: 'www' })

  assert.deepEqual(causesIn(await peer.status()), ['ipnsKeySingle'])
  assert.match(shortText(await peer.status()), /only one machine has the IPNS key 'www'.*ipns export www/)

  await Array.fromAsync(peer.ipns.export('www'))
  assert.deepEqual(causesIn(await peer.status()), [])

  await peer.pinRemove(cid, { force: true })
  await peer.gc()
  assert.deepEqual(causesIn(await peer.status()), ['ipnsUnkept'])
  const failed = (await Array.fromAsync(peer.doctor())).filter(({ ok }) => !ok)
  assert.ok(failed.some(({ message }) => message === "no pin keeps the content of the IPNS name 'www'"))
})

test('a member reports a key that one admin has, and a record that no admin has renewed', async (t) => {
  await using machines = new Cluster()
  const admin = await machines.start('admin')
  const member = await machines.invite(admin, 'member', { role: 'member' })
  const reports = (causes) =>
    eventually(`${causes}`, async () => causesIn(await member.peer.status()).join() === causes.join())

  await admin.peer.ipns.create('www')
  await reports(['ipnsKeySingle'])
  const second = await machines.invite(admin, 'second')
  await reports([])

  const { cid } = await admin.peer.publish((await admin.peer.add(Buffer.from('site'))).cid)
  await admin.peer.names.publish(cid, { key: 'www', lifetimeMs: 60_000 })
  await settle(machines)
  for (const machine of [admin, second]) await machine.stop()

  const { now } = Date
  t.mock.method(Date, 'now', () => now() + 120_000)
  await reports(['ipnsExpired'])
  assert.match((await Array.fromAsync(member.peer.ipns.list({ partial: true })))[0].note, /has expired/)
})

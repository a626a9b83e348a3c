// A protection that ends without an admin's request is a problem until it returns. Following the advice resolves it.
import assert from 'node:assert/strict'
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import test from 'node:test'
import { has } from '../../../folders/private/readers.ts'
import { clusterOf, eventually, memberAt, proven, says, settle } from '../../../twins/cluster.ts'

const problemsOf = async ({ peer }, kind) => (await peer.status()).problems.filter((one) => one.kind === kind)

async function problem(machine, kind, pattern) {
  const find = async () => (await problemsOf(machine, kind)).find(({ message }) => pattern.test(message))
  await eventually(`a problem says ${pattern}`, find)
  return await find()
}

const ends = (machine, kind) =>
  eventually('the problem ends', async () => (await problemsOf(machine, kind)).length === 0)

test('the end of the only off-site copy is reported, across a restart, until it returns or is dismissed', async () => {
  await using cluster = await clusterOf([{ name: 'nas' }, { name: 'desktop' }])
  const [nas, desktop] = cluster
  const friend = await cluster.invite(nas, 'friend', { role: 'storage', zone: 'cabin' })
  nas.write('docs/thesis', 'text')
  await nas.peer.folders.share(nas.at('docs'), { private: true })
  await proven(nas, 'docs', 3)
  await settle(cluster)
  assert.deepEqual((await nas.peer.status()).problems, [])
  const { key } = await nas.peer.kits.create()
  const drillFails = () => assert.rejects(nas.peer.kits.check(key), { code: 'RECOVERY_INCOMPLETE' })

  await friend.peer.config('capacity', '0')
  assert.match(
    (await problem(nas, 'copies', /off-site copy.*friend.*no longer offers storage space/)).mend,
    /config capacity/,
  )
  assert.equal((await nas.peer.status()).safety.ok, false)
  assert.partialDeepStrictEqual((await nas.peer.wait()).findings, [{ cause: 'offSiteEnded' }])
  const [burnt] = (await nas.peer.overview.risk('home')).findings
  assert.partialDeepStrictEqual(burnt, { kind: 'files', obstacles: [{ reason: 'full', machine: 'friend' }] })
  assert.deepEqual((await nas.peer.status()).troubles, [], 'the verdict has said it')
  await drillFails()
  const visitor = await cluster.start('visitor')
  assert.ok(!(await visitor.peer.kits.check(key)).folders[0].holders.includes(friend.id))
  await friend.peer.config('capacity', '1GB')
  await ends(nas, 'copies')
  await proven(nas, 'docs', 3)

  await friend.peer.leave({ force: true })
  await problem(desktop, 'copies', /friend.*has left/)
  await drillFails()
  await nas.stop()
  await nas.start()
  const { id } = await problem(nas, 'copies', /friend.*has left/)
  await assert.rejects(nas.peer.alerts.dismiss('content/docs'), { code: 'REQUEST_INVALID' })
  await nas.peer.alerts.dismiss(id)
  for (const machine of [nas, desktop]) await ends(machine, 'copies')
  await says(nas, /safe on 2 machines/)
})

test('no lapse is reported if an admin forgets the off-site machine', async () => {
  await using cluster = await clusterOf([{ name: 'nas' }, { name: 'desktop' }])
  const [nas] = cluster
  const friend = await cluster.invite(nas, 'friend', { role: 'storage', zone: 'cabin' })
  await nas.peer.folders.create('docs', { private: true })
  await settle(cluster)
  await friend.stop()
  await eventually('the friend is away', async () => (await memberAt(nas, friend.id)).liveness === 'dead')
  await nas.peer.forget(friend.id)
  assert.deepEqual(await problemsOf(nas, 'copies'), [])
})

test('doctor does not ask for the inviter once that is forgotten', async () => {
  await using cluster = await clusterOf([{ name: 'laptop' }, { name: 'nas' }])
  const [laptop, nas] = cluster
  const check = async () => (await Array.fromAsync(nas.peer.doctor())).find(({ check }) => check === 'bootstrap')
  await laptop.stop()
  await eventually('the laptop is away', async () => (await memberAt(nas, laptop.id)).liveness === 'dead')
  await eventually('it is missed', async () => /not answer/.test((await check()).message))
  await nas.peer.forget(laptop.id)
  assert.partialDeepStrictEqual(await check(), { ok: true, message: 'connected to 0 peers' })
})

test('a key that ends with its machine is reported, and works again only if an admin keeps it', async () => {
  await using cluster = await clusterOf([{ name: 'desktop' }, { name: 'nas' }])
  const [desktop, nas] = cluster
  await desktop.peer.folders.create('docs')
  await settle(cluster)
  const { id, secret } = await nas.peer.keys.create('backup', { folders: ['docs'] })
  await nas.peer.keys.create('unused')
  await nas.stop()
  await eventually('the NAS is away', async () => (await memberAt(desktop, nas.id)).liveness === 'dead')
  await desktop.peer.forget(nas.id)
  assert.match((await problem(desktop, 'key', /backup has stopped working/)).mend, new RegExp(`key keep ${id}`))
  assert.equal(await desktop.peer.keys.byId(id), undefined)
  assert.equal((await desktop.peer.keys.keep('backup')).changed, true)
  const grant = await desktop.peer.keys.byId(id)
  assert.deepEqual([grant.secret, grant.isAdmin, grant.folders.size], [secret, false, 1])
  await desktop.peer.keys.remove('unused')
  await ends(desktop, 'key')
})

test('a folder whose disk comes after the start is reported, and opens by itself', async () => {
  await using cluster = await clusterOf([{ name: 'desktop' }, { name: 'nas' }])
  const [desktop, nas] = cluster
  desktop.write('docs/first', 'one')
  await desktop.peer.folders.share(desktop.at('docs'))
  mkdirSync(nas.at('data/blocks'), { recursive: true })
  await nas.peer.disks.add(nas.at('data/blocks'))
  await nas.peer.folders.open('docs', nas.at('data/docs'))
  await settle(cluster)
  await nas.stop()
  renameSync(nas.at('data'), nas.at('unmounted'))
  writeFileSync(nas.at('data'), '')
  await nas.start()
  await problem(nas, 'paused', /docs/)
  await assert.rejects(nas.peer.wait({ folder: 'docs', timeoutMs: 1_000 }))
  assert.partialDeepStrictEqual((await nas.peer.overview.risk()).findings, [{ kind: 'paused', folder: 'docs' }])
  rmSync(nas.at('data'))
  renameSync(nas.at('unmounted'), nas.at('data'))
  desktop.write('docs/later', 'two')
  await has(nas, 'data/docs/later', 'two')
  await ends(nas, 'paused')
})

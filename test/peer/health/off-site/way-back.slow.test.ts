// What `risk` and the drill predict about a fire, beside what the restore then does.

import assert from 'node:assert/strict'
import { rmSync, statSync } from 'node:fs'
import test from 'node:test'
import { refusal } from '../../../folders/private/readers.ts'
import { bytesOf, Cluster, eventually, MiB, meet, proven, settle } from '../../../twins/cluster.ts'

async function household(cluster, files, friendSettings = {}) {
  const nas = await cluster.start('nas')
  const friend = await cluster.invite(nas, 'friend', { role: 'storage', zone: 'cabin' }, friendSettings)
  nas.writeAll('docs', files)
  await nas.peer.folders.share(nas.at('docs'), { private: true })
  await proven(nas, 'docs', 2)
  return { nas, friend }
}

async function wayBack({ peer }) {
  const { severity, paper } = (await peer.overview.risk('home')).findings.find(({ kind }) => kind === 'soleReader')
  return [severity, paper]
}

const portOf = async ({ peer }) => /tcp\/(\d+)/.exec((await peer.status()).addresses[0])[1]

test('only a printed key, or a kit that reaches a surviving holder, allows recovery', async () => {
  await using cluster = new Cluster()
  const { nas, friend } = await household(cluster, { thesis: 'text' })
  assert.deepEqual(await wayBack(nas), ['loss', 'unprinted'])
  const { key } = await nas.peer.kits.create()
  assert.deepEqual(await wayBack(nas), ['access', undefined])
  assert.deepEqual((await nas.peer.kits.check(key)).without, [nas.id])

  // It listens on another port afterwards.
  await friend.stop()
  await friend.start()
  await meet(nas, friend)
  await settle(cluster)
  await assert.rejects(nas.peer.kits.check(key), refusal('RECOVERY_INCOMPLETE', /only machines that would be lost/))
  assert.deepEqual(await wayBack(nas), ['loss', 'outdated'])
  await nas.peer.kits.check(key, { from: `127.0.0.1:${await portOf(friend)}` })
  await nas.peer.kits.check((await nas.peer.kits.create()).key)
  assert.deepEqual(await wayBack(nas), ['access', undefined])
})

test('a restore names the folders in the trash, and brings them back if asked', async () => {
  await using cluster = new Cluster()
  const { nas } = await household(cluster, { thesis: 'text' })
  nas.write('taxes/return', 'figures')
  await nas.peer.folders.share(nas.at('taxes'), { private: true })
  await proven(nas, 'taxes', 2)
  await nas.peer.folders.key('docs')
  assert.deepEqual(await wayBack(nas), ['loss', 'unprinted'], 'the key of one folder does not open another')
  const { key } = await nas.peer.kits.create()
  await nas.peer.folders.remove('taxes', { yes: true })
  await settle(cluster)
  await nas.stop()
  const fresh = await cluster.start('fresh')
  assert.deepEqual((await fresh.peer.kits.restore(key, fresh.at('back'))).trash, ['taxes'])
  assert.deepEqual(fresh.readAll('back'), { 'docs/thesis': 'text' })
  assert.equal((await fresh.peer.kits.restore(key, fresh.at('back'), { trash: true })).trash, undefined)
  assert.deepEqual(fresh.readAll('back'), { 'docs/thesis': 'text', 'taxes/return': 'figures' })
})

test('an earlier version is restored in place of one that has no off-site copy, until the newest is available', async () => {
  await using cluster = new Cluster()
  const drafts = { thesis: 'first draft', letter: 'first letter', gone: 'deleted later' }
  const { nas, friend } = await household(cluster, drafts, { capacity: 3 * MiB })
  const { key } = await nas.peer.kits.create()
  const [thesis, letter] = [bytesOf(4 * MiB, 1), bytesOf(4 * MiB, 2)]
  nas.writeAll('docs', { thesis, letter, gone: null })
  await settle([nas], { despite: ['room', 'offSite'] })
  const fresh = await cluster.start('fresh')
  const restore = () => fresh.peer.kits.restore(key, fresh.at('back'))
  await nas.stop()
  for (let round = 0; round < 2; round++) {
    await assert.rejects(restore(), refusal('RECOVERY_INCOMPLETE', /earlier version \("letter", "thesis"\)/))
    assert.deepEqual(fresh.readAll('back/docs'), { thesis: 'first draft', letter: 'first letter' })
  }

  fresh.write('back/docs/letter', 'written again')
  await fresh.peer.folders.scan('docs')
  await friend.peer.config('capacity', '100MB')
  await nas.start()
  await eventually('the friend has everything', async () => (await nas.folder('docs')).replication.copies === 2)
  await nas.stop()
  await restore()
  assert.ok(fresh.read('back/docs/thesis').equals(thesis))
  assert.ok(Object.values(fresh.readAll('back/docs')).includes('written again'))
})

test('a friend does not count as a lost voter, not even after it is forgotten', async () => {
  for (const isForgotten of [false, true]) {
    await using cluster = new Cluster()
    const { nas, friend } = await household(cluster, { thesis: 'text' })
    if (isForgotten) {
      await friend.stop()
      await eventually('the friend is forgotten', () => nas.peer.forget(friend.id).catch(() => false))
    }
    assert.equal((await nas.peer.recover()).needed, false)
  }
})

test('a drill notices block files that are gone, and so starts their repair', async () => {
  await using cluster = new Cluster()
  const { nas, friend } = await household(cluster, { photo: bytesOf(4 * MiB, 1) })
  const { key } = await nas.peer.kits.create()
  await nas.stop()
  const fresh = await cluster.start('fresh')
  await fresh.peer.kits.check(key)
  rmSync(friend.blockFiles().find((path) => statSync(path).size >= MiB))
  await assert.rejects(fresh.peer.kits.check(key), refusal('RECOVERY_INCOMPLETE', /do not have the whole folder/))
  await nas.start()
  await eventually('the copy is repaired', () => fresh.peer.kits.check(key).catch(() => false))
})

// Restoring locked snapshots with real peers, after the folder, the access to it or the membership has gone.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../folders/private/readers.ts'
import { Cluster, eventually, settle } from '../../twins/cluster.ts'

async function untilLocked(friend) {
  await eventually('the storage machine has a locked state', async () => {
    const [{ id, name } = {}] = (await friend.peer.status()).locked ?? []
    assert.equal(name, undefined)
    return id && (await Array.fromAsync(friend.peer.folders.locks(id)))[0].states.length > 0
  })
}

test('a revoked reader, a recovery key and a kit each bring back what was locked', async () => {
  await using machines = new Cluster()
  const laptop = await machines.start('laptop')
  const friend = await machines.invite(laptop, 'friend', { role: 'storage' })
  const reader = await machines.invite(laptop, 'reader', { role: 'member' })
  const [{ folders }, files] = [laptop.peer, { 'note.txt': 'the note' }]
  laptop.writeAll('diary', files)
  await folders.share(laptop.at('diary'), { private: true })
  await folders.grant('diary', reader.id)
  await open(reader, 'diary', files)
  const [kit, { key }] = [await laptop.peer.kits.create(), await folders.key('diary')]
  await folders.snapshot('diary', 'kept', { lockMs: Date.now() + 86_400_000 })
  await settle([laptop, reader], { folder: 'diary' })
  await untilLocked(friend)
  assert.ok((await reader.folder('diary')).locked.size > 0)
  const atMs = Date.now()

  await laptop.peer.config('lock.max', '0')
  await folders.revoke('diary', reader.id)
  await folders.removeSnapshot('diary', 'kept')
  await folders.delete('diary', 'note.txt')
  await folders.purge('diary', 'note.txt')
  await folders.remove('diary', { yes: true })
  await laptop.peer.role(reader.id, 'storage')
  await Promise.all([laptop.stop(), friend.stop()])

  await reader.peer.gc()
  await reader.peer.folders.restore('diary', 0, { snapshot: 'kept', locked: true, output: reader.at('out') })
  assert.deepEqual(reader.readAll('out'), files)
  await reader.stop()

  await friend.start()
  await friend.peer.gc()
  const [fresh, [from]] = [await machines.start('fresh'), (await friend.peer.status()).addresses]
  await assert.rejects(
    fresh.peer.folders.recover(key, fresh.at('early'), { from, name: 'early', atMs: 1 }),
    /option 'atMs'/,
  )
  await fresh.peer.folders.recover(key, fresh.at('by-key'), { from, name: 'by-key', atMs })
  await fresh.peer.kits.restore(kit.key, fresh.at('by-kit'), { from, atMs })
  assert.deepEqual([fresh.readAll('by-key'), fresh.readAll('by-kit/diary')], [files, files])
})

test("a kit and a key that a thief has revoked get locked folders once the holder's user allows it", async () => {
  await using machines = new Cluster()
  const laptop = await machines.start('laptop')
  const friend = await machines.invite(laptop, 'friend', { role: 'storage' })
  const reader = await machines.invite(laptop, 'reader', { role: 'member' })
  const [{ folders, kits }, files, keys] = [laptop.peer, { 'note.txt': 'the note' }, {}]
  for (const name of ['locked', 'other']) {
    laptop.writeAll(name, files)
    await folders.share(laptop.at(name), { private: true })
    await folders.grant(name, reader.id)
    await open(reader, name, files)
    keys[name] = (await reader.peer.folders.key(name)).key
  }
  const kit = await kits.create()
  await folders.snapshot('locked', 'kept', { lockMs: Date.now() + 86_400_000 })
  await settle([laptop, reader], { folder: 'locked' })
  await untilLocked(friend)
  const [fresh, [from]] = [await machines.start('fresh'), (await friend.peer.status()).addresses]
  const at = { from, atMs: Date.now() }
  for (const name of ['locked', 'other']) await folders.revoke(name, reader.id)
  await kits.revoke(kit.id)
  await eventually('the holder has heard of it', () =>
    fresh.peer.kits.check(kit.key, { from }).then(
      () => false,
      ({ code }) => code === 'RECOVERY_REFUSED',
    ),
  )
  await Promise.all([laptop.stop(), reader.stop()])

  const byKey = (name) => fresh.peer.folders.recover(keys[name], fresh.at('by-key'), { ...at, name: 'by-key' })
  const byKit = () => fresh.peer.kits.restore(kit.key, fresh.at('by-kit'), at)
  for (const attempt of [byKit, () => byKey('locked')]) await assert.rejects(attempt, /lock\.rescue/)
  await friend.peer.config('lock.rescue', 'true')
  await assert.rejects(byKey('other'), { code: 'RECOVERY_REFUSED' })
  await byKey('locked')
  await byKit()
  assert.deepEqual([fresh.readAll('by-key'), fresh.readAll('by-kit')], [files, { 'locked/note.txt': 'the note' }])
})

test('a machine that leaves its cluster keeps its locks', async () => {
  await using machines = new Cluster()
  const laptop = await machines.start('laptop')
  const nas = await machines.invite(laptop, 'nas')
  for (const name of ['plain', 'private']) {
    laptop.write(`${name}/note.txt`, name)
    await laptop.peer.folders.share(laptop.at(name), { private: name === 'private' })
    await laptop.peer.folders.snapshot(name, 'kept', { lockMs: Date.now() + 86_400_000 })
  }
  await settle(machines)
  await nas.peer.leave()
  await Promise.all([laptop.stop(), nas.stop()])
  await nas.start()
  await nas.peer.gc()
  assert.equal((await nas.peer.status()).locked.length, 2)
  await nas.peer.folders.restore('plain', 0, { snapshot: 'kept', output: nas.at('out') })
  assert.deepEqual(nas.readAll('out'), { 'note.txt': 'plain' })
})

test('a restore prefers what is locked to a folder that has taken the name', async () => {
  await using machines = new Cluster()
  const thief = await machines.start('thief')
  const nas = await machines.invite(thief, 'nas')
  const share = async (text, lockMs?) => {
    thief.write(`${text}/note.txt`, text)
    await thief.peer.folders.share(thief.at(text), { name: 'notes' })
    await thief.peer.folders.snapshot('notes', 'kept', { lockMs })
    await settle(machines)
  }
  await share('true', Date.now() + 86_400_000)
  await thief.peer.config('lock.max', '0')
  await thief.peer.folders.remove('notes', { yes: true })
  await share('forged')
  await nas.peer.folders.restore('notes', 0, { snapshot: 'kept', output: nas.at('by-label') })
  await nas.peer.folders.restore('notes', Date.now(), { output: nas.at('by-time') })
  for (const directory of ['by-label', 'by-time']) assert.deepEqual(nas.readAll(directory), { 'note.txt': 'true' })
})

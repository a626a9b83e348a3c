// Locked private folders stay readable on a holder that is no longer in their cluster.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../folders/private/readers.ts'
import { Cluster, eventually, settle } from '../../twins/cluster.ts'

const files = { 'note.txt': 'the note' }

/** An owner, a holder of its locked folder, and a machine outside their cluster. */
async function lockedOn(machines, role, { reads = false } = {}) {
  const owner = await machines.start('owner')
  const holder = await machines.invite(owner, 'holder', { role })
  const outsider = await machines.start('outsider')
  const { folders, kits } = owner.peer
  owner.writeAll('diary', files)
  await folders.share(owner.at('diary'), { private: true })
  await settle([owner], { folder: 'diary' })
  if (reads) {
    await folders.grant('diary', holder.id)
    await open(holder, 'diary', files)
  }
  const [kit, { key }] = [await kits.create(), await folders.key('diary')]
  await folders.snapshot('diary', 'kept', { lockMs: Date.now() + 86_400_000 })
  await settle(reads ? [owner, holder] : [owner], { folder: 'diary' })
  await eventually('the holder has a locked state', async () => {
    const id = (await holder.peer.status()).locked?.[0]?.id
    return id && (await Array.fromAsync(holder.peer.folders.locks(id)))[0].states.length > 0
  })
  const from = async () => (await holder.peer.status()).addresses[0]
  const byKey = async (name, atMs?) =>
    outsider.peer.folders.recover(key, outsider.at(name), { from: await from(), name, atMs })
  const byKit = async (name, atMs?) =>
    outsider.peer.kits.restore(kit.key, outsider.at(name), { from: await from(), atMs })
  const recovers = async (name) => {
    await byKey(name, Date.now())
    await byKit(`${name}-kit`, Date.now())
    assert.deepEqual([outsider.readAll(name), outsider.readAll(`${name}-kit/diary`)], [files, files])
  }
  return { owner, holder, byKey, byKit, recovers }
}

async function remove(owner, holder, how) {
  if (how === 'excluded') await owner.peer.rotate({ exclude: [holder.id] })
  else {
    await holder.stop()
    await eventually('it can be forgotten', () => owner.peer.forget(holder.id).catch(() => false))
    await holder.start()
  }
  await eventually('the holder has heard of it', async () => !(await holder.peer.status()).voting)
}

async function restart(machine) {
  await machine.stop()
  await machine.start()
  await machine.peer.gc()
}

async function restores(holder, name) {
  await holder.peer.folders.restore('diary', 0, { snapshot: 'kept', locked: true, output: holder.at(name) })
  assert.deepEqual(holder.readAll(name), files)
}

for (const [role, how] of Object.entries({ storage: 'excluded', admin: 'forgotten' }))
  test(`keys and kits get locked data from a holder with the role ${role} that was ${how}`, async () => {
    await using machines = new Cluster()
    const { owner, holder, byKey, byKit, recovers } = await lockedOn(machines, role)
    await remove(owner, holder, how)
    await owner.stop()
    await recovers('removed')
    await restart(holder)
    await recovers('restarted')
    for (const attempt of [byKey, byKit]) await assert.rejects(attempt('live'), /option 'atMs'/)

    const other = await machines.start('other')
    await holder.peer.join((await other.peer.invite({ role })).line)
    await restart(holder)
    await recovers('moved')
    await holder.peer.config('lock.max', '0')
    await eventually('the locks have ended', async () => !(await holder.peer.status()).locked?.length)
    await assert.rejects(byKey('ended', Date.now()), { code: 'RECOVERY_REFUSED' })
  })

for (const role of [undefined, 'member'])
  test(`an excluded reader keeps its keys when it joins by a ${role ? 'role invite' : 'secret'} and leaves again`, async () => {
    await using machines = new Cluster()
    const { owner, holder, recovers } = await lockedOn(machines, role, { reads: true })
    await remove(owner, holder, 'excluded')
    await owner.stop()
    const other = await machines.start('other')
    await holder.peer.join((await other.peer.invite({ role })).line)
    assert.notEqual((await holder.peer.status()).peerId, holder.id)
    await settle([holder, other])
    await restores(holder, 'moved')
    await holder.peer.leave()
    await restart(holder)
    await restores(holder, 'left')
    await recovers('left')
  })

for (const how of ['leaves', 'returns under a new identity'])
  test(`a reader keeps its keys when it ${how}`, async () => {
    await using machines = new Cluster()
    const { owner, holder, recovers } = await lockedOn(machines, 'member', { reads: true })
    if (how === 'leaves') await holder.peer.leave()
    else {
      await remove(owner, holder, 'excluded')
      await holder.peer.join((await owner.peer.invite({ role: 'member' })).line)
    }
    await owner.stop()
    await restart(holder)
    await restores(holder, 'out')
    await recovers('out')
  })

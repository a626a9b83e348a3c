// Private folders among real peers that are all admins: who can read, what a holder has, and what a revocation changes.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, before, describe, test } from 'node:test'
import { bytesOf, clusterOf, eventually, MiB, proven } from '../../twins/cluster.ts'
import { formsOf, has, leaksIn, open, refusal } from './readers.ts'

describe('a private folder', () => {
  const photo = bytesOf(3 * MiB, 1)
  let [cluster, anna, ben, holder] = []
  before(async () => {
    cluster = await clusterOf([{}, {}, {}])
    ;[anna, ben, holder] = cluster
  })
  after(() => cluster[Symbol.asyncDispose]())

  test('is held and proven by a machine that cannot read it', async () => {
    anna.write('diary/holiday/beach-secret.jpg', photo)
    anna.write('diary/notes-secret.txt', 'the first confidential note')
    await anna.peer.folders.share(anna.at('diary'), { private: true })
    const status = await proven(anna, 'diary', 3, 2)
    assert.deepEqual(
      status.readers.map(({ peerId, access, recoveryKey }) => [peerId, access, recoveryKey]),
      [[anna.id, 'write', true]],
    )
    assert.ok(holder.blockBytes() > photo.length)
    assert.ok(anna.blockBytes() < 1.05 * photo.length, 'a reader stores it once')
    const cids = [status.cid, ...status.changes.map(({ cid }) => cid)]
    const secrets = ['diary', '-secret', 'confidential', photo.subarray(4096, 4112), ...cids.flatMap(formsOf)]
    assert.deepEqual(leaksIn(holder.at('home'), secrets), [])
    assert.notDeepEqual(leaksIn(anna.at('home'), secrets), [])
    assert.deepEqual(await Array.fromAsync(holder.peer.folders.list()), [])
    await assert.rejects(holder.peer.folders.open('diary', holder.at('diary')), refusal('FOLDER_UNKNOWN'))
    assert.deepEqual(await Array.fromAsync(holder.peer.find(status.cid, { signal: AbortSignal.timeout(20_000) })), [])
  })

  test('is read by name and by CID on its reader, and is not served afterwards', async () => {
    const [{ cid }] = await Array.fromAsync(anna.peer.folders.versions('diary', 'holiday/beach-secret.jpg'))
    assert.ok((await anna.cat('diary/holiday/beach-secret.jpg')).equals(photo))
    await anna.peer.get(cid, { output: anna.at('got.jpg') })
    assert.ok(readFileSync(anna.at('got.jpg')).equals(photo))
    const [piece] = await Array.fromAsync(anna.peer.folders.files('diary'), (one) => one).then((all) =>
      all.filter(({ type }) => type === 'file'),
    )
    for (const plain of [cid, piece.cid]) assert.deepEqual(await Array.fromAsync(holder.peer.find(plain)), [])
    await assert.rejects(anna.peer.pinAdd('diary/holiday'), refusal('REQUEST_INVALID', /private folder/))
  })

  test('synchronizes with a machine that is granted access, with its versions', async () => {
    anna.write('diary/notes-secret.txt', 'the second confidential note')
    await anna.peer.wait()
    await anna.peer.folders.grant('diary', 'm1')
    await open(ben, 'diary', { 'holiday/beach-secret.jpg': photo, 'notes-secret.txt': 'the second confidential note' })
    const versions = await Array.fromAsync(ben.peer.folders.versions('diary', 'notes-secret.txt'))
    assert.equal(String(await ben.cat(versions.at(-1).cid)), 'the first confidential note')
    ben.write('diary/reply.txt', 'from ben')
    await has(anna, 'diary/reply.txt', 'from ben')
    await proven(ben, 'diary', 3, 3)
    await eventually('the ciphertext that it held has given way to the plaintext', async () => {
      await ben.peer.gc()
      return ben.blockBytes() < 1.05 * photo.length
    })
    assert.deepEqual((await ben.peer.verify()).problems, [])
  })

  test('takes no changes from a read-only machine, until it may write', async () => {
    await anna.peer.folders.grant('diary', 'm1', { readOnly: true })
    await ben.peer.wait()
    assert.equal((await ben.folder('diary')).mode, 'receive')
    ben.write('diary/unsent.txt', 'local')
    anna.write('diary/later.txt', 'still arrives')
    await has(ben, 'diary/later.txt', 'still arrives')
    assert.deepEqual(
      (await ben.peer.folders.scan('diary')).localChanges.map(({ path }) => path),
      ['unsent.txt'],
    )
    await assert.rejects(ben.peer.folders.delete('diary', 'later.txt'), refusal('ROLE_REFUSED', /only read/))
    await assert.rejects(ben.peer.folders.grant('diary', 'm2'), refusal('ROLE_REFUSED'))
    await assert.rejects(anna.peer.folders.revoke('diary', 'm0'), refusal('ROLE_REFUSED', /last machine/))
    assert.equal(anna.read('diary/unsent.txt'), undefined)
    await anna.peer.folders.grant('diary', 'm1')
    await has(anna, 'diary/unsent.txt', 'local')
  })

  test('hides later changes from a revoked machine, whose own edits stay on its disk', async () => {
    const { key } = await ben.peer.folders.key('diary')
    await anna.peer.folders.revoke('diary', 'm1')
    await assert.rejects(ben.peer.wait(), { reasons: [{ kind: 'revoked', folder: 'diary' }] })
    assert.match((await ben.folder('diary')).why, /no longer has access/)
    ben.write('diary/rejected.txt', 'mine')
    anna.write('diary/after.txt', 'written after the revocation')
    const status = await proven(anna, 'diary', 3, 6)
    assert.equal(status.state, 'in step')
    assert.deepEqual(leaksIn(ben.at('home'), ['after the revocation', 'after.txt', ...formsOf(status.cid)]), [])
    assert.equal(anna.read('diary/rejected.txt'), undefined)
    assert.equal(String(ben.read('diary/rejected.txt')), 'mine')
    await using alone = await clusterOf([{}])
    const [from] = (await holder.peer.status()).addresses
    await assert.rejects(
      alone[0].peer.folders.recover(key, alone[0].at('back'), { from }),
      refusal('RECOVERY_REFUSED', /revoked/),
    )
  })

  test('survives a restart, and comes back with its key when all readers are lost', async () => {
    const { key } = await anna.peer.folders.key('diary')
    await anna.stop()
    await anna.start()
    assert.equal((await anna.peer.folders.key('diary')).key, key)
    assert.equal((await anna.folder('diary')).files, 6)
    await holder.peer.rotate()
    await Promise.all([anna.stop(), ben.stop()])
    await using alone = await clusterOf([{}])
    const [fresh] = alone
    const [from] = (await holder.peer.status()).addresses
    const mistyped = key.slice(0, -1) + (key.endsWith('a') ? 'b' : 'a')
    await assert.rejects(
      fresh.peer.folders.recover(mistyped, fresh.at('diary'), { from }),
      refusal('RECOVERY_KEY_INVALID'),
    )
    const got = await fresh.peer.folders.recover(key, fresh.at('diary'), { from })
    assert.deepEqual([got.name, got.files, got.lostFiles, got.lostVersions], ['diary', 6, 0, 0])
    assert.ok(fresh.read('diary/holiday/beach-secret.jpg').equals(photo))
    assert.equal(String(fresh.read('diary/after.txt')), 'written after the revocation')
    const versions = await Array.fromAsync(fresh.peer.folders.versions('diary', 'notes-secret.txt'))
    assert.equal(String(await fresh.cat(versions.at(-1).cid)), 'the first confidential note')
    assert.equal((await Array.fromAsync(fresh.peer.members())).length, 1)
    await assert.rejects(
      fresh.peer.folders.recover(got.key, fresh.at('other'), { from }),
      refusal('RECOVERY_REFUSED', /no folder/),
    )
  })
})

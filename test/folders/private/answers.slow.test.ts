// What real peers tell a user about private folders and lost access.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { Cluster, proven, says, settle } from '../../twins/cluster.ts'
import { open, refusal } from './readers.ts'

describe('answers about private folders', () => {
  const machines = new Cluster()
  const listedOn = (machine, name) =>
    Array.fromAsync(machine.peer.folders.list()).then((all) => all.filter((one) => one.name === name))
  let [anna, ben] = []

  before(async () => {
    anna = await machines.start('anna')
    ben = await machines.invite(anna, 'ben', { role: 'member' })
    anna.write('diary/note.txt', 'confidential')
    await anna.peer.folders.share(anna.at('diary'), { private: true })
    await proven(anna, 'diary', 2, 1)
  })
  after(() => machines[Symbol.asyncDispose]())

  test('a pin of a private CID is refused without asking other machines for it', async () => {
    const [{ cid }] = await Array.fromAsync(anna.peer.folders.versions('diary', 'note.txt'))
    await assert.rejects(anna.peer.pinAdd(cid), refusal('REQUEST_INVALID', /private folder/))
    await anna.peer.add(anna.at('diary/note.txt'), { yes: true })
    assert.equal((await anna.peer.pinAdd(cid)).cid, cid)
  })

  test('the list has the ID that reaches a private folder whose name is taken', async () => {
    await anna.peer.folders.create('scans', { private: true })
    await ben.peer.folders.create('scans')
    await anna.peer.folders.grant('scans', 'ben')
    await settle(machines)
    const [plain, { id }] = await listedOn(ben, 'scans')
    assert.match(plain.id, /^plain-/)
    const [status] = await Array.fromAsync(ben.peer.folders.status(id))
    assert.equal(status.private, true)
  })

  test('a revoked machine does not call its directory safe', async () => {
    await anna.peer.kits.create()
    await anna.peer.folders.grant('diary', 'ben')
    await open(ben, 'diary', { 'note.txt': 'confidential' })
    await anna.peer.folders.revoke('diary', 'ben')
    await says(ben, /changes to diary stay on this disk/)
    assert.equal((await ben.folder('diary')).replication, undefined)
    await assert.rejects(ben.peer.folders.key('diary'), refusal('ROLE_REFUSED', /would not work/))
  })

  test('a machine that becomes storage does not count the copies of its former folders', async () => {
    anna.write('recipes/soup.txt', 'salt')
    await anna.peer.folders.share(anna.at('recipes'))
    await anna.peer.wait({ folder: 'recipes' })
    await open(ben, 'recipes', { 'soup.txt': 'salt' })
    await proven(anna, 'recipes', 2, 1)
    await anna.peer.role('ben', 'storage')
    await says(ben, /changes to recipes stay on this disk/)
    await assert.rejects(anna.peer.folders.grant('diary', 'ben'), refusal('ROLE_REFUSED', /ben is a storage machine/))
  })
})

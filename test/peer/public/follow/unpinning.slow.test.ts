// `pin rm` and `pin set` of somebody else's IPNS name between real peers. The author cannot choose the pin.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../../../src/base/log.ts'
import { openKuboApi } from '../../../../src/interfaces/http/kubo/open-listener.ts'
import { partsOf } from '../../../../src/interfaces/library/open.ts'
import { addText, homesFor } from '../../../network/open/homes.ts'
import { followsOf, isStored, pinsOf, withAuthor } from './author.ts'

for (const where of ['an open peer', 'a member'])
  test(`on ${where}, removing a followed name ends only the follow's pin`, async (t) => {
    const { author, name, point, publish, openPeer, member, path } = await withAuthor(t)
    const peer = await (where === 'a member' ? member() : openPeer())
    const options = { follow: true, public: where === 'a member' }
    const own = await addText(peer, 'my only copy')

    await point(await addText(author, 'my only copy'))
    await peer.pinAdd(name, options)
    const kept = await peer.pinRemove(name, { now: true, force: true })
    assert.deepEqual([kept.cid, kept.stays, kept.label], [own, true, undefined])
    assert.match(kept.note, /stays pinned/)
    await assert.rejects(peer.pinRemove(name))
    await peer.gc()
    assert.deepEqual([await followsOf(peer), await pinsOf(peer), isStored(peer, own)], [[], [own], true])

    const version = await publish({ notes: 'one' })
    await peer.pinAdd(name, options)
    assert.equal((await peer.pinRemove(name)).stays, undefined)
    assert.deepEqual(await pinsOf(peer), [own])

    await peer.get(name, { ...options, pin: true, output: path('set') })
    await assert.rejects(peer.pinRemove(name), { code: 'REQUEST_INVALID', message: /follows/ })
    await peer.follows.remove(path('set'))
    assert.equal((await peer.pinRemove(name)).cid, version)
    assert.deepEqual(await pinsOf(peer), [own])
  })

test('a name that is not followed removes the pin that it has made, or none', async (t) => {
  const { author, name, point, publish, openPeer } = await withAuthor(t)
  const peer = await openPeer()
  const own = (await peer.add(Buffer.from('mine'), { label: 'notes' })).cid

  const first = await publish({ notes: 'one' })
  await peer.pinAdd(name)
  await point(await addText(author, 'mine'))
  assert.equal((await peer.pinRemove(name)).cid, first)
  await assert.rejects(peer.pinRemove(name), { code: 'REQUEST_INVALID', message: new RegExp(own) })

  await publish({ notes: 'two', other: 'other' })
  const part = (await peer.pinAdd(`${name}/notes`)).cid
  await peer.pinAdd(`${name}/other`)
  await peer.pinRemove(`${name}/other`)
  await publish({ notes: 'mine' })
  assert.equal((await peer.pinRemove(`${name}/notes`)).cid, part)
  await assert.rejects(peer.pinRemove(`${name}/notes`), { code: 'REQUEST_INVALID' })
  assert.deepEqual(await pinsOf(peer), [own])

  const unlabeled = await addText(peer, 'no label')
  await point(await addText(author, 'no label'))
  await peer.pinAdd(name)
  await assert.rejects(peer.pinRemove(name), { code: 'REQUEST_INVALID', message: new RegExp(unlabeled) })

  const ownName = (await peer.names.publish(own)).name
  assert.equal((await peer.pinRemove(ownName, { force: true })).cid, own)
})

test("Kubo's pin/rm and pin/update of a name end only the pin that it has made", async (t) => {
  const { author, name, point, publish, openPeer } = await withAuthor(t)
  const peer = await openPeer()
  await using api = await openKuboApi(partsOf(peer).local, { address: '127.0.0.1:0', log: silentLog })
  const call = (path) => fetch(`${api.address}/api/v0/${path}`, { method: 'POST' }).then((reply) => reply.json())
  const [own, other] = [await addText(peer, 'mine'), await addText(peer, 'other')]

  const first = await publish({ notes: 'one' })
  await call(`pin/add?arg=${name}`)
  await point(await addText(author, 'mine'))
  assert.deepEqual((await call(`pin/rm?arg=${name}`)).Pins, [first])

  assert.match((await call(`pin/rm?arg=${name}`)).Message, /where its author chooses/)
  assert.match((await call(`pin/update?arg=${name}&arg=${other}`)).Message, /where its author chooses/)
  assert.deepEqual(await pinsOf(peer), [own, other].sort())
})

test('`pin set` of a name changes the pin that it has made, or none', async (t) => {
  const { start } = await homesFor(t)
  const peer = await start('member')
  const author = await start('author')
  await author.join((await peer.invite()).line)
  const own = await addText(peer, 'mine', { copies: 2 })
  const made = await addText(peer, 'one', { pin: false })
  const { name } = await author.names.publish(own)
  const lower = () => peer.pinSet(name, { copies: 1, lower: true })

  await assert.rejects(lower(), { code: 'REQUEST_INVALID', message: /where its author chooses/ })

  await peer.pinAdd(made, { copies: 2, label: name })
  assert.deepEqual((await lower()).pins, [{ cid: made, before: 2, copies: 1 }])
  assert.equal((await Array.fromAsync(peer.pinList())).find(({ cid }) => cid === own).copies, 2)
})

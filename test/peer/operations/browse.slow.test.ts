// Looking at content: what each source shows, and that nothing of it is kept, served or asked for unbidden.
import assert from 'node:assert/strict'
import { mkdir, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import { test } from 'node:test'
import { depsOf, isStored, pinsOf, withAuthor } from '../public/follow/author.ts'

const files = { 'a.txt': 'first', 'sub/b.txt': 'second' }
const namesIn = (peer, view, path = '') => Array.fromAsync(peer.browse.list(view, path), ({ name }) => name)

async function assertShows(peer, view) {
  assert.deepEqual([await namesIn(peer, view), await namesIn(peer, view, 'sub')], [['a.txt', 'sub'], ['b.txt']])
  assert.equal(await text(peer.browse.read(view, 'sub/b.txt', { offset: 1, length: 3 })), 'eco')
  assert.match((await buffer(peer.browse.zip(view, 'sub'))).toString('latin1'), /^PK.*sub\/b\.txt.*second/s)
  await assert.rejects(peer.browse.stat(view, '../x'), { code: 'REF_INVALID' })
  await assert.rejects(peer.browse.stat(view, 'none'), { code: 'PATH_NOT_FOUND' })
}

test('an open peer looks at an IPNS name and keeps nothing', async (t) => {
  const { name, publish, openPeer, author } = await withAuthor(t)
  const cid = await publish(files)
  const peer = await openPeer()

  const { view, ...about } = await peer.browse.open(`https://gateway.example${name}`)
  assert.deepEqual([about.source, about.fixedRef, about.ipnsPath], ['network', cid, name])
  await assertShows(peer, view)
  const providers = await Array.fromAsync(peer.browse.providers(view), ({ peerId }) => peerId)
  assert.deepEqual(providers, [author.identity().peerId])

  await peer.gc()
  assert.deepEqual([await pinsOf(peer), isStored(peer, cid)], [[], false])
})

test('a member asks outside only with `public`, and that leaves nothing behind', async (t) => {
  const { publish, member, sent, author } = await withAuthor(t)
  const cid = await publish(files)
  const peer = await member()

  const inside = await peer.browse.open(cid)
  await assert.rejects(peer.browse.stat(inside.view), { code: 'NO_PROVIDERS' })
  assert.deepEqual([await sent(), await Array.fromAsync(author.peers())], [0, []])

  const { view, source } = await peer.browse.open(cid, { public: true })
  assert.equal(source, 'outside')
  await assertShows(peer, view)
  assert.notEqual((await Array.fromAsync(peer.browse.providers(view))).length, 0)
  assert.equal(isStored(peer, cid), false)

  // An interrupted `get` would keep its blocks for a later attempt.
  await author.close()
  await assert.rejects(text(peer.browse.read(view, 'a.txt', { signal: AbortSignal.timeout(500) })))

  const { outside } = depsOf(peer)
  await peer.close()
  assert.equal(outside.bytes, 0)
})

test("a ticket's content is shown with its password, and never enters the store", async (t) => {
  const { author, openPeer, path } = await withAuthor(t)
  const peer = await openPeer()
  await mkdir(join(path('sent'), 'sub'), { recursive: true })
  for (const [name, content] of Object.entries(files)) await writeFile(join(path('sent'), name), content)

  const sending = author.send(path('sent'), { password: 'secret' })[Symbol.asyncIterator]()
  const { ticket, cid } = (await sending.next()).value
  await assert.rejects(peer.browse.open(ticket), { code: 'LINK_PASSWORD' })

  const { view, ...about } = await peer.browse.open(`Here you are: ${ticket}`, { password: 'secret' })
  assert.deepEqual(about, { source: 'ticket', name: 'sent' })
  await assertShows(peer, view)
  assert.deepEqual(await Array.fromAsync(peer.browse.providers(view)), [])

  const blocks = [cid, ...(await Array.fromAsync(peer.browse.list(view), (entry) => entry.cid))]
  assert.deepEqual(
    blocks.filter((block) => isStored(peer, block)),
    [],
  )
  assert.deepEqual(
    (await readdir(depsOf(peer).home.path)).filter((name) => /guest|download/.test(name)),
    [],
  )
  await sending.return()
})

test('looking at a ticket for one guest leaves it valid, and a whole download ends it', async (t) => {
  const { author, openPeer, path } = await withAuthor(t)
  const peer = await openPeer()
  await mkdir(path('sent'))
  await writeFile(join(path('sent'), 'a.txt'), 'first')

  const sending = author.send(path('sent'), { once: true, reports: true })[Symbol.asyncIterator]()
  const { view } = await peer.browse.open((await sending.next()).value.ticket)
  assert.equal(await text(peer.browse.read(view, 'a.txt')), 'first')
  await buffer(peer.browse.zip(view))

  const { state, doneBytes } = (await Array.fromAsync(sending)).at(-1).guest
  assert.deepEqual([state, doneBytes], ['delivered', 5])
})

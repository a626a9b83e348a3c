// `diff`, `get` with `since` and `get` with `delete` on real peers, with each kind of source. The rules themselves are
// tested in test/content/files/diff.test.ts.
import assert from 'node:assert/strict'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { temporaryFolder } from '../../content/files/trees.ts'
import { invited, link, storeOf, temporary } from './peers.ts'

const version = (peer, files, options = {}) =>
  peer.addAll(
    Object.entries(files).map(([path, content]) => ({ path, content })),
    options,
  )
const lines = (differences) => Array.fromAsync(differences, ({ change, path }) => `${change} ${path}`)

async function filesIn(directory: string): Promise<Record<string, string>> {
  const files = {}
  for (const entry of await readdir(directory, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name)
    if (entry.isFile()) files[path.slice(directory.length + 1)] = await readFile(path, 'utf8')
  }
  return files
}

test('another member fetches only what differs', async (context) => {
  await using owner = await temporary()
  await using member = await invited(owner, {}, { capacity: 0 })
  const same = { 'same/deep/a': 'a', 'same/b': 'b' }
  const before = await version(owner, { ...same, about: 'text', gone: 'gone' }, { copies: 1 })
  const after = await version(owner, { ...same, 'about/index.html': 'text', page: 'new' }, { copies: 1 })
  const cidOf = (ref) => owner.stat(ref).then(link)

  const differences = await Array.fromAsync(member.diff(link(before), link(after)))
  assert.deepEqual(await lines(differences), ['changed about', 'added about/index.html', 'added page', 'deleted gone'])
  const gone = `${await cidOf(`${before.cid}/gone`)}`
  assert.deepEqual(differences.at(-1), { path: 'gone', change: 'deleted', type: 'file', before: gone, after: null })
  for (const path of ['same', 'page']) assert.ok(!storeOf(member).has(await cidOf(`${after.cid}/${path}`)), path)

  const output = join(await temporaryFolder(context), 'mirror')
  await member.get(before.cid, { output })
  const { sources, removed, foreign } = await member.get(after.cid, { output, since: link(before) })
  assert.deepEqual(await filesIn(output), { ...same, 'about/index.html': 'text', page: 'new' })
  assert.deepEqual([Object.values(sources), removed, foreign], [['new'.length], 2, []])
  await assert.rejects(member.get(before.cid, { output, since: after.cid, delete: false }), { code: 'REQUEST_INVALID' })
})

test('an open peer compares and updates by names and paths', async (context) => {
  await using peer = await temporary({ network: 'open', bootstrap: [] })
  const { cid } = await version(peer, { 'v1/a': '1', 'v2/a': '2' })
  await peer.names.set('site', cid)
  assert.deepEqual(await lines(peer.diff('site/v1', 'site/v2')), ['changed a'])
  assert.deepEqual(await lines(peer.diff('site/v1/a', 'site/v2/a')), ['changed '])

  const output = join(await temporaryFolder(context), 'mirror')
  await peer.get('site/v1', { output })
  await peer.get('site/v2', { output, since: 'site/v1' })
  assert.deepEqual(await filesIn(output), { a: '2' })
})

for (const isPrivate of [false, true])
  test(`mirrors of a ${isPrivate ? 'private' : 'plain'} folder and of its ticket follow changes of type`, async (context) => {
    await using peer = await temporary()
    await using guest = await temporary()
    const home = await temporaryFolder(context)
    await peer.folders.create('site', { private: isPrivate })
    await peer.folders.put('site', 'index.html', 'first')
    await peer.folders.put('site', 'about', 'one page')
    const newTicket = async () => (await peer.links.create('site', { ticket: true })).ticket

    let since: string | undefined
    const assertMirrored = async (files) => {
      since = (await peer.get('site', { output: join(home, 'since'), since })).cid
      const ticket = await newTicket()
      // Twice, because restoring the modes of unchanged files must not make them the user's.
      for (const _ of [1, 2]) {
        await peer.get('site', { output: join(home, 'full'), delete: true, preserveMode: true })
        await guest.get(ticket, { output: join(home, 'ticket'), delete: true })
      }
      for (const name of ['since', 'full', 'ticket'])
        assert.deepEqual(await filesIn(join(home, name)), { 'index.html': 'first', ...files }, name)
    }
    await assertMirrored({ about: 'one page' })

    await peer.folders.delete('site', 'about')
    await peer.folders.put('site', 'about/index.html', 'several pages')
    assert.deepEqual(await lines(peer.diff(since, 'site')), ['changed about', 'added about/index.html'])
    await assertMirrored({ 'about/index.html': 'several pages' })

    await peer.folders.delete('site', 'about')
    await peer.folders.put('site', 'about', 'one page again')
    await assertMirrored({ about: 'one page again' })

    await assert.rejects(guest.get(await newTicket(), { output: join(home, 'ticket'), since }), {
      code: 'REQUEST_INVALID',
    })
  })

// Reading and writing folders without a local directory, with real peers.
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, statSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { clusterOf, eventually, type Machine, settle, synced } from '../twins/cluster.ts'

const cluster = await clusterOf([{ name: 'Anna MacBook' }, { name: 'ben' }])
const [anna, ben] = cluster
after(() => cluster[Symbol.asyncDispose]())
const put = ({ peer }: Machine, name: string, file: string, content: string, options = {}) =>
  peer.folders.put(name, file, new Blob([content]).stream(), options)
const names = async ({ peer }: Machine, name: string, file?: string) =>
  (await Array.fromAsync(peer.folders.files(name, file))).map((entry) => entry.name).sort()
const openOn = async ({ peer }: Machine) => (await Array.fromAsync(peer.folders.status())).map(({ name }) => name)

test('two machines take turns writing one file of a created folder, without conflicts or stale reads', async () => {
  await anna.peer.folders.create('turns')
  assert.deepEqual(await Array.fromAsync(anna.peer.ls('turns')), [])
  await settle(cluster)
  assert.deepEqual(await names(ben, 'turns'), [])
  for (let turn = 0; turn < 6; turn++) {
    const [writer, reader] = turn % 2 ? [ben, anna] : [anna, ben]
    await put(writer, 'turns', 'a/counter', `${turn}`)
    if (turn % 3 === 0) assert.equal(await text(reader.peer.cat('turns/a/counter')), `${turn}`)
  }
  const { path, state, conflicts, behind, machines, files } = await anna.folder('turns')
  assert.deepEqual([path, state, conflicts, behind, machines, files], ['', 'in step', [], [], 0, 1])
  assert.equal((await anna.history('turns')).length, 6)
  await assert.rejects(ben.peer.folders.create('turns'), { code: 'FOLDER_EXISTS' })
})

test('reading a folder does not open it, and a machine that only writes is never behind', async () => {
  anna.writeAll('read', { a: 'a', 'sub/b': 'b' })
  await anna.peer.folders.share(anna.at('read'))
  await anna.peer.wait({ folder: 'read' })
  await ben.peer.folders.restore('read', Date.now(), { output: ben.at('copy') })
  assert.deepEqual(ben.readAll('copy'), { a: 'a', 'sub/b': 'b' })
  assert.ok(!(await openOn(ben)).includes('read'))
  await ben.peer.folders.delete('read', 'sub')
  assert.ok((await openOn(ben)).includes('read'))
  await ben.peer.folders.pause('read')
  await put(anna, 'read', 'c', 'c')
  await eventually('anna is in step', async () => (await anna.folder('read')).state === 'in step')
  assert.deepEqual([anna.readAll('read'), (await anna.folder('read')).machines], [{ a: 'a', c: 'c' }, 1])
})

test('a move is one change that keeps modes, times and empty directories, and overwrites nothing', async () => {
  anna.writeAll('move', { 'old/a': 'a', 'old/deep/b': 'b', other: 'other' })
  mkdirSync(anna.at('move/old/empty'), { mode: 0o700 })
  const { mtimeMs } = statSync(anna.at('move/old/a'))
  await anna.peer.folders.share(anna.at('move'))
  await anna.peer.wait({ folder: 'move' })
  for (const [from, to, code] of [
    ['old', 'old/deep/x', 'OPTION_CONFLICT'],
    ['old', 'old/', 'OPTION_CONFLICT'],
    ['old/a', 'other', 'TARGET_EXISTS'],
    ['other', 'old/empty', 'TARGET_EXISTS'],
    ['old', 'other/x', 'TARGET_EXISTS'],
    ['none', 'x', 'FOLDER_PATH_UNKNOWN'],
    ['.', 'x', 'REQUEST_INVALID'],
    ['old', '../x', 'NAME_INVALID'],
  ] as const)
    await assert.rejects(ben.peer.folders.move('move', from, to), { code }, `${from} to ${to}`)
  assert.equal((await ben.peer.folders.move('move', 'old/', 'older/new')).files, 2)
  assert.deepEqual(await names(ben, 'move'), ['older', 'other'])
  assert.deepEqual(await names(ben, 'move', 'older/new/empty'), [])
  const moved = { 'older/new/a': 'a', 'older/new/deep/b': 'b', other: 'other' }
  await settle(cluster, { folder: 'move' })
  assert.deepEqual([anna.readAll('move'), existsSync(anna.at('move/old'))], [moved, false])
  assert.equal(statSync(anna.at('move/older/new/empty')).mode % 0o1000, 0o700)
  assert.ok(Math.abs(statSync(anna.at('move/older/new/a')).mtimeMs - mtimeMs) <= 1)
})

test('put chunks a file as the disk does, whatever the profile setting', async () => {
  const content = 'x'.repeat(300_000)
  anna.writeAll('profile', { a: content })
  await anna.peer.folders.share(anna.at('profile'))
  await anna.peer.folders.scan('profile')
  await ben.peer.config('profile', 'unixfs-v0-2015')
  assert.equal((await put(ben, 'profile', 'b', content)).cid, (await anna.history('profile')).at(-1)!.cid)
})

test('a folder without a directory stays open across a restart, and gets a directory later', async () => {
  await ben.peer.folders.create('later')
  await put(ben, 'later', 'a', 'a')
  await ben.stop()
  await ben.start()
  assert.ok((await openOn(ben)).includes('later'))
  await assert.rejects(ben.peer.folders.scan('later'), { code: 'REQUEST_INVALID' })
  ben.writeAll('', { file: '' })
  await assert.rejects(ben.peer.folders.open('later', ben.at('file/below')))
  await put(ben, 'later', 'b', 'b')
  ben.writeAll('later', { c: 'c' })
  await ben.peer.folders.open('later', ben.at('later'))
  await anna.peer.folders.open('later', anna.at('later'))
  await synced(cluster, 'later')
  for (const member of [anna, ben]) assert.deepEqual(member.readAll('later'), { a: 'a', b: 'b', c: 'c' })
})

test('a write is still in the folder after its only writer has closed it at once', async () => {
  await anna.peer.folders.create('closed')
  assert.ok((await put(anna, 'closed', 'a', 'a', { wait: 2 })).copies! >= 2)
  await put(anna, 'closed', 'b', 'b')
  await anna.peer.folders.close('closed')
  assert.deepEqual(await names(ben, 'closed'), ['a', 'b'])
  assert.equal(await text(ben.peer.cat('closed/b')), 'b')
  await assert.rejects(anna.folder('closed'), { code: 'FOLDER_UNKNOWN' })
})

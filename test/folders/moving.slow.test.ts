// `folder set --path` with real peers: a folder is moved or found, and the other machine sees no change.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { finishCopy, TreeCopy } from '../../src/folders/disk/fs/tree-copy.ts'
import { clusterOf, eventually, settle, synced } from '../twins/cluster.ts'

const cluster = await clusterOf([{ name: 'anna' }, { name: 'ben' }])
const [anna, ben] = cluster
after(() => cluster[Symbol.asyncDispose]())
const files = { '.potluckignore': 'ignored', a: 'a', 'd/b': 'b', large: randomBytes(100_000).toString('hex') }
const changesOf = async (name: string) => (await anna.history(name)).length

async function shared(name: string, options = {}) {
  anna.writeAll(name, files)
  await anna.peer.folders.share(anna.at(name))
  await ben.peer.folders.open(name, ben.at(name), options)
  await synced(cluster, name)
}

describe('a folder gets another directory', { concurrency: true }, () => {
  const hasOtherDisk = existsSync('/dev/shm') && statSync('/dev/shm').dev !== statSync(tmpdir()).dev
  for (const across of [false, true])
    test(`it is moved with its ignored files (${across ? 'to another file system' : 'renamed'})`, {
      skip: across && !hasOtherDisk && 'no second file system',
    }, async (context) => {
      const name = `moved-${across}`
      await shared(name, { lean: true })
      const to = across ? mkdtempSync('/dev/shm/potluck-') : ben.at(`${name}-new`, 'deeper')
      context.after(() => rmSync(to, { recursive: true }))
      ben.writeAll(name, { ignored: 'mine' })
      const before = await changesOf(name)
      const { directory } = await ben.peer.folders.set(name, { path: to })
      assert.deepEqual(directory, { path: to, from: ben.at(name), moved: true })
      await settle(cluster, { folder: name })
      assert.deepEqual(readdirSync(to).sort(), ['.potluckignore', 'a', 'd', 'ignored', 'large'])
      assert.deepEqual([existsSync(ben.at(name)), await changesOf(name)], [false, before])
      writeFileSync(join(to, 'a'), 'edited')
      await settle(cluster, { folder: name })
      assert.deepEqual(anna.readAll(name), { ...files, a: 'edited' })
      await ben.peer.folders.close(name)
    })

  test('it is found where the user has put it; missing files are fetched, and none is deleted', async () => {
    await shared('found')
    await ben.peer.folders.pause('found')
    cpSync(ben.at('found'), ben.at('found-new'), { recursive: true })
    for (const path of [ben.at('found'), ben.at('found-new', 'large')]) rmSync(path, { recursive: true })
    anna.writeAll('found', { a: 'newer', 'd/b': null })
    await anna.peer.folders.scan('found')
    await ben.peer.folders.set('found', { path: ben.at('found-new') })
    await ben.peer.folders.resume('found')
    await settle(cluster, { folder: 'found', despite: ['held'] })
    assert.deepEqual(ben.readAll('found-new'), { ...files, a: 'newer' })
    assert.deepEqual((await ben.folder('found')).held?.paths, [{ path: 'd/b', reason: 'deleted' }])
  })

  test('files that were moved out of the running folder are shared again', async () => {
    await shared('emptied')
    mkdirSync(ben.at('emptied-new'))
    for (const name of readdirSync(ben.at('emptied'))) renameSync(ben.at('emptied', name), ben.at('emptied-new', name))
    await eventually('they are deleted', async () => readdirSync(anna.at('emptied')).length === 0)
    await ben.peer.folders.set('emptied', { path: ben.at('emptied-new') })
    await settle(cluster, { folder: 'emptied' })
    assert.deepEqual([anna.readAll('emptied'), ben.readAll('emptied-new')], [files, files])
  })

  test('a file, another folder and a path inside the folder are refused', async () => {
    await shared('refused')
    ben.writeAll('other', { file: 'file' })
    await ben.peer.folders.share(ben.at('other'))
    const codeFor = (path: string) => ben.peer.folders.set('refused', { path }).catch(({ code }) => code)
    assert.equal(await codeFor(ben.at('other', 'file')), 'NOT_DIRECTORY')
    assert.equal(await codeFor(ben.at('other')), 'FOLDER_EXISTS')
    assert.equal(await codeFor(ben.at('refused', 'inside')), 'FOLDER_EXISTS')
    assert.deepEqual(ben.readAll('refused'), files)
  })
})

test('a directory that contains the folder is refused as its new path', async () => {
  anna.write('parent/inner/a', 'a')
  anna.write('parent/private', 'not for others')
  await anna.peer.folders.share(anna.at('parent/inner'))
  await assert.rejects(
    anna.peer.folders.set('inner', { path: anna.at('parent') }),
    /everything else in it would be shared/,
  )
  await anna.peer.wait({ folder: 'inner' })
  anna.write('disk/taxes', 'not for others')
  renameSync(anna.at('parent/inner'), anna.at('disk/inner'))
  await assert.rejects(anna.peer.folders.set('inner', { path: anna.at('disk') }), /files are in '.*disk.inner'/)
  await anna.peer.folders.set('inner', { path: anna.at('disk/inner') })
})

test('a moved folder is paused with advice, and a file that is ignored by an old path stays so at the new place', async () => {
  anna.writeAll('rules', { '.potluckignore': '/y/key', 'y/a': 'a', 'y/key': 'secret' })
  await anna.peer.folders.share(anna.at('rules'))
  await anna.peer.wait({ folder: 'rules' })
  renameSync(anna.at('rules/y'), anna.at('rules/z'))
  await anna.peer.wait({ folder: 'rules' })
  renameSync(anna.at('rules'), anna.at('rules-new'))
  await eventually('it is paused', async () => (await anna.folder('rules')).state === 'paused')
  assert.match((await anna.folder('rules')).why, /folder set \S+ --path/)
  await anna.peer.folders.set('rules', { path: anna.at('rules-new') })
  await anna.peer.wait({ folder: 'rules' })
  const { files, warnings } = await anna.folder('rules')
  assert.deepEqual([files, warnings.map(({ path }) => path)], [2, ['z/key']])
})

test('a copy follows changes, and an original that changed after it is not removed', async () => {
  ben.writeAll('tree', { kept: 'v1', 'd/gone': 'gone', late: 'v1' })
  const [from, to] = [ben.at('tree'), ben.at('tree-new')]
  const copy = new TreeCopy(from, to, () => {})
  await copy.begin({})
  ben.writeAll('tree', { kept: 'version 2', d: null, added: 'added' })
  await copy.complete({})
  ben.writeAll('tree', { late: 'version 2' })
  for (const _ of ['interrupted', 'repeated']) await finishCopy(from, to)
  assert.deepEqual(ben.readAll('tree-new'), { kept: 'version 2', added: 'added', late: 'v1' })
  assert.deepEqual([readdirSync(from), readFileSync(join(from, 'late'), 'utf8')], [['late'], 'version 2'])
})

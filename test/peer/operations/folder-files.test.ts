// Changing a folder without a shell: content is streamed in, replaced files remain as versions, and the directory is
// updated.
import assert from 'node:assert/strict'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { FolderEntry } from '../../../src/api/folder-files.ts'
import { codeOf } from '../../../src/base/errors.ts'
import { Cluster } from '../../twins/cluster.ts'
import { until } from '../../twins/until.ts'

const cluster = new Cluster()
const machine = await cluster.start('anna')
const [{ peer, directory }, path] = [machine, machine.at('photos')]
machine.write('photos/summer/beach.txt', 'sand')
await peer.folders.share(path)
await peer.wait()
after(() => cluster[Symbol.asyncDispose]())

const list = (file?: string): Promise<FolderEntry[]> => Array.fromAsync(peer.folders.files('photos', file))
const textAt = (file: string) => readFile(join(path, file), 'utf8').catch(codeOf)
async function* pieces(...texts: string[]) {
  for (const text of texts) yield Buffer.from(text)
}

test('put writes the file to disk, and keeps the replaced one as a version', async () => {
  const put = await peer.folders.put('photos', 'summer/new/sea.txt', pieces('wa', 'ter'), { modifiedMs: 1_000 })
  assert.deepEqual([put.file, put.size], ['summer/new/sea.txt', 5])
  await peer.wait()
  assert.equal(await textAt('summer/new/sea.txt'), 'water')
  await peer.folders.put('photos', 'summer/beach.txt', pieces('stones'))
  await peer.wait()
  assert.equal(await textAt('summer/beach.txt'), 'stones')
  const [{ at } = { at: '' }] = await Array.fromAsync(peer.folders.versions('photos', 'summer/beach.txt'))
  await peer.folders.restore('photos', Date.parse(at) - 1, { file: 'summer/beach.txt' })
  await peer.wait()
  assert.equal(await textAt('summer/beach.txt'), 'sand')
  assert.deepEqual(
    (await list('summer')).map(({ name, type, size, files }) => [name, type, size, files]),
    [
      ['beach.txt', 'file', 4, 1],
      ['new', 'folder', 5, 1],
    ],
  )
})

test('restoring to a time before the first file loses nothing', async () => {
  const restore = (options?: { file?: string; output?: string }) => peer.folders.restore('photos', 1_000, options)
  for (const options of [{}, { file: 'summer/beach.txt' }, { file: 'summer' }, { output: join(directory, 'then') }])
    await assert.rejects(restore(options), { code: 'FOLDER_PATH_UNKNOWN', message: /there was nothing/ })
  assert.equal(await textAt('summer/beach.txt'), 'sand')
})

test('the blocks of an interrupted put are deleted', async () => {
  async function* broken() {
    yield Buffer.alloc(3_000_000, 1)
    throw new Error('the browser was closed')
  }
  await assert.rejects(peer.folders.put('photos', 'film.mov', broken()), /the browser was closed/)
  await until('it is collected, or soon will be', async () => {
    const { workers = [] } = await peer.status()
    return /released|deleted/.test(workers.find(({ name }) => name === 'collection')?.status ?? '')
  })
  assert.equal((await list()).length, 1)
})

test('paths that escape the folder or are taken are refused before anything is stored', async () => {
  const put = (file: string) => peer.folders.put('photos', file, pieces('x'))
  for (const file of ['../out.txt', 'summer/../../out.txt', 'a\0b', 'x'.repeat(300)])
    await assert.rejects(put(file), { code: 'NAME_INVALID' }, file)
  await assert.rejects(put('/'), { code: 'REQUEST_INVALID' })
  await assert.rejects(put('summer'), { code: 'TARGET_EXISTS' })
  await assert.rejects(put('summer/beach.txt/below'), { code: 'TARGET_EXISTS' })
  await assert.rejects(list('winter'), { code: 'FOLDER_PATH_UNKNOWN' })
  assert.deepEqual((await readdir(directory)).sort(), ['home', 'photos'])
})

test('deleted files can be restored', async () => {
  await peer.folders.put('photos', 'old/a', pieces('a'))
  await peer.folders.put('photos', 'old/b', pieces('b'))
  await peer.wait()
  assert.equal(await textAt('old/b'), 'b')
  assert.equal((await peer.folders.delete('photos', 'old/a')).files, 1)
  assert.equal((await peer.folders.delete('photos', 'old')).files, 1)
  await peer.wait()
  assert.equal(await textAt('old/b'), 'ENOENT')
  const changes = await Array.fromAsync(peer.folders.versions('photos', 'old'))
  const deleted = changes.filter(({ change }) => change === 'deleted').map((one) => one.path)
  assert.deepEqual(deleted.sort(), ['old/a', 'old/b'])
  await assert.rejects(peer.folders.delete('photos', 'old/a'), { code: 'FOLDER_PATH_UNKNOWN' })
})

test('places lists the directories that could be shared, and the folder names of shared ones', async () => {
  const { folders, above } = await peer.folders.places(directory)
  assert.equal(above, cluster.directory)
  assert.deepEqual(folders, [
    { name: 'home', path: join(directory, 'home'), folder: undefined },
    { name: 'photos', path, folder: 'photos' },
  ])
})

// The list of deleted files, and the versions of a renamed file, through the library of a real peer.

import assert from 'node:assert/strict'
import { renameSync, rmSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import test from 'node:test'
import * as fc from 'fast-check'
import { Cluster } from '../../../twins/cluster.ts'
import { cidOf, namesIn, streamOf } from './content.ts'

async function deletedIn(folders, name: string, directory?: string): Promise<string[]> {
  const changes = await Array.fromAsync(folders.versions(name, directory, { deleted: true }))
  return changes.map(({ path }) => path).sort()
}

test('after any writes, moves, deletions and restores, exactly the deleted files are listed', async () => {
  await using machines = new Cluster()
  const { folders } = (await machines.start('nas')).peer
  await folders.create('f')
  let run = 0

  const name = fc.constantFrom('a', 'b', 'd/a', 'd/c')
  const steps = fc.array(fc.tuple(fc.constantFrom('put', 'put', 'move', 'delete', 'undelete'), name, name), {
    minLength: 12,
    maxLength: 20,
  })
  const property = fc.asyncProperty(steps, async (steps) => {
    const top = `run ${++run}`
    const present = new Set<string>()
    const deleted = new Set<string>()
    const arrive = (path: string) => {
      present.add(path)
      deleted.delete(path)
    }

    for (const [index, [step, first, second]] of steps.entries()) {
      const [path, to] = [`${top}/${first}`, `${top}/${second}`]
      if (step === 'put') {
        await folders.put('f', path, streamOf(`${run} ${index}`))
        arrive(path)
      } else if (step === 'undelete' && deleted.has(path)) {
        await folders.undelete('f', [path])
        arrive(path)
      } else if (step === 'delete' && present.delete(path)) {
        await folders.delete('f', path)
        deleted.add(path)
      } else if (step === 'move' && !present.has(to) && present.delete(path)) {
        await folders.move('f', path, to)
        arrive(to)
      }
    }
    assert.deepEqual(await deletedIn(folders, 'f', top), [...deleted].sort())
  })
  await fc.assert(property, { seed: 1, numRuns: 12 })
})

test('a file or directory that is renamed on the disk is not listed, and a copied and deleted file is', async () => {
  await using machines = new Cluster()
  const nas = await machines.start('nas')
  const { folders } = nas.peer
  for (const path of ['trip/a', 'trip/inner/b', 'c', 'd']) nas.write(`f/${path}`, path)
  await folders.share(nas.at('f'))
  await nas.peer.wait({ folder: 'f' })

  renameSync(nas.at('f/trip'), nas.at('f/journey'))
  renameSync(nas.at('f/c'), nas.at('f/e'))
  nas.write('f/copy', 'd')
  await nas.peer.wait({ folder: 'f' })
  rmSync(nas.at('f/d'))
  await nas.peer.wait({ folder: 'f' })

  assert.deepEqual(await deletedIn(folders, 'f'), ['d'])
})

test('neither the list nor a restore of deleted files brings back a moved or replaced file', async () => {
  await using machines = new Cluster()
  const { folders } = (await machines.start('nas')).peer
  await folders.create('f')
  for (const path of ['d/lost', 'd/moved', 'd/locked', 'd/sub/x', 'photo']) await folders.put('f', path, streamOf(path))
  await folders.snapshot('f', 'before')

  await folders.delete('f', 'd/lost')
  await folders.move('f', 'd/moved', 'elsewhere')
  await folders.move('f', 'd/sub', 'sub')
  await folders.move('f', 'd/locked', 'd/locked.enc')
  await folders.put('f', 'd/locked.enc', streamOf('garbage'))
  // This is what "Replace instead of keeping both" does.
  await folders.put('f', 'photo (2)', streamOf('new'))
  await folders.put('f', 'photo', streamOf('new'))
  await folders.delete('f', 'photo (2)')
  assert.deepEqual(await deletedIn(folders, 'f'), ['d/lost'])

  await folders.undelete('f', ['d'])
  assert.deepEqual(await namesIn(folders, 'f', 'd'), ['locked.enc', 'lost'])

  // What was renamed and rewritten is missing, compared with the snapshot.
  const changes = await Array.fromAsync(folders.diff('f', 0, { snapshot: 'before' }))
  assert.deepEqual(
    changes.filter(({ change }) => change === 'deleted').map(({ path, movedTo }) => [path, movedTo]),
    [
      ['d/locked', undefined],
      ['d/moved', 'elsewhere'],
      ['d/sub/x', 'sub/x'],
    ],
  )
  await folders.restore('f', 0, { snapshot: 'before', deletedOnly: true })
  assert.deepEqual(await namesIn(folders, 'f', 'd'), ['locked', 'locked.enc', 'lost'])
})

for (const isPrivate of [false, true]) {
  test(`the versions of a moved file can be read, and no other content (private: ${isPrivate})`, async () => {
    await using machines = new Cluster()
    const { folders } = (await machines.start('nas')).peer
    await folders.create('f', { private: isPrivate })
    await folders.create('other')
    await folders.put('other', 'a', streamOf('secret'))
    await folders.put('f', 'unrelated', streamOf('unrelated'))
    for (const content of ['one', 'two']) await folders.put('f', 'd/a', streamOf(content))
    await folders.move('f', 'd/a', 'd/b')
    await folders.move('f', 'd', 'e')

    const versions = await Array.fromAsync(folders.versions('f', 'e/b'))
    const contents = await Promise.all(versions.map(({ cid }) => text(folders.read('f', 'e/b', { cid }))))
    assert.deepEqual(new Set(contents), new Set(['one', 'two']))

    for (const cid of [await cidOf('secret'), (await folders.stat('f', 'unrelated')).cid])
      await assert.rejects(folders.stat('f', 'e/b', { cid }), { code: 'FOLDER_PATH_UNKNOWN' })
  })
}

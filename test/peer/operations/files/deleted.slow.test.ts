// The list of deleted files, and the versions of a renamed file, through the library of a real peer.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import test from 'node:test'
import * as fc from 'fast-check'
import { Cluster } from '../../../twins/cluster.ts'
import { cidOf, namesIn, streamOf } from './content.ts'

async function deletedIn(folders, name: string, directory?: string): Promise<string[]> {
  const changes = await Array.fromAsync(folders.versions(name, directory, { deleted: true }))
  return changes.map(({ path }) => path).sort()
}

test('after any saves, renames, deletions and reuses of names, each version is listed and restores to its preview', async () => {
  await using machines = new Cluster()
  const { folders } = (await machines.start('nas')).peer
  const list = (name: string, path?: string, options = {}) => Array.fromAsync(folders.versions(name, path, options))
  let run = 0

  const name = fc.constantFrom('a', 'b', 'd/a', 'd/a', 'e/a')
  const kind = fc.constantFrom('put', 'put', 'put', 'move', 'move', 'delete', 'delete', 'moveDirectory', 'undelete')
  const steps = fc.array(fc.tuple(kind, name, fc.nat()), { minLength: 20, maxLength: 26 })
  const property = fc.asyncProperty(steps, async (steps) => {
    const f = `run-${++run}`
    await folders.create(f)
    // The model has every file that there has been, with all its contents.
    const files: { path: string; contents: string[]; isDeleted: boolean }[] = []
    const present = () => files.filter(({ isDeleted }) => !isDeleted)
    const at = (path: string) => present().find((file) => file.path === path)
    const directories = new Set<string>()

    for (const [index, [step, to, choice]] of steps.entries()) {
      const path = step === 'move' || step === 'delete' ? present()[choice % present().length]?.path : to
      const file = at(path)
      const [from, target] = directories.has('d') ? ['d', 'e'] : ['e', 'd']
      const last = files.findLast((other) => other.isDeleted && other.path === path)

      if (step === 'put') {
        await folders.put(f, path, streamOf(`${index}`))
        if (file) file.contents.push(`${index}`)
        else files.push({ path, contents: [`${index}`], isDeleted: false })
      } else if (step === 'delete' && file) {
        await folders.delete(f, path)
        file.isDeleted = true
      } else if (step === 'move' && file && !at(to)) {
        await folders.move(f, path, to)
        file.path = to
      } else if (step === 'undelete' && last && !file && !path.includes('/')) {
        const listed = await list(f, path, { deleted: true })
        const previews = await Promise.all(listed.map(({ version }) => text(folders.read(f, path, { version }))))
        await folders.undelete(f, [listed[previews.indexOf(last.contents.at(-1))].version], { byVersion: true })
        last.isDeleted = false
      } else if (step === 'moveDirectory' && directories.size === 1) {
        await folders.move(f, from, target)
        for (const moved of files) moved.path = moved.path.replace(`${from}/`, `${target}/`)
        directories.delete(from)
        directories.add(target)
      }

      // A directory stays when its last file leaves.
      for (const directory of ['d', 'e'])
        if (!directories.has(directory) && at(`${directory}/a`)) {
          directories.add(directory)
          await folders.makeDirectory(f, `${directory}/kept`)
        }
    }

    const previewOf = (path: string, { version }) => text(folders.read(f, path, { version }))
    const previewsOf = async (path: string, listed) =>
      new Set(await Promise.all(listed.map((one) => previewOf(path, one))))
    for (const { path, contents } of present()) {
      const own = (await list(f, path)).filter(({ version, otherFile }) => version && !otherFile)
      assert.deepEqual(await previewsOf(path, own), new Set(contents), path)
    }

    const deleted = []
    for (const { path, presentPath = path, version } of await list(f, undefined, { deleted: true }))
      deleted.push(`${presentPath} ${await previewOf(presentPath, { version })}`)
    const expected = files
      .filter(({ isDeleted }) => isDeleted)
      .map(({ path, contents }) => `${path} ${contents.at(-1)}`)
    assert.deepEqual(deleted.sort(), expected.sort())

    const restored = new Set()
    for (const listed of (await list(f)).filter(({ version }) => version)) {
      const preview = await previewOf(listed.path, listed)
      const { file } = await folders.restore(f, 0, { version: listed.version })
      assert.equal(await text(folders.read(f, file)), preview)
      restored.add(preview)

      for (const { path, contents } of present())
        assert.ok(contents.includes(await text(folders.read(f, path))), `${path} has another file's content`)
    }
    assert.deepEqual(restored, new Set(files.flatMap(({ contents }) => contents)))
  })
  await fc.assert(property, {
    seed: Number(process.env.POTLUCK_TEST_SEED ?? 1),
    numRuns: 5,
    endOnFailure: true,
  })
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

test('a refused `get` or restore to a path writes nothing', async () => {
  await using machines = new Cluster()
  const nas = await machines.start('nas')
  const { peer } = nas
  await peer.folders.create('f')
  for (const path of ['.git/config', 'a', 'z/notes']) await peer.folders.put('f', path, streamOf(path))
  const { ticket } = await peer.links.create('f', { ticket: true })
  const guest = (await machines.start('guest')).peer
  nas.write('clash/z/notes', 'my notes')
  nas.write('other/mine', 'mine')

  for (const write of [
    () => peer.get('f', { output: nas.at('clash') }),
    () => guest.get(ticket, { output: nas.at('clash') }),
    () => peer.folders.restore('f', Date.now(), { output: nas.at('clash') }),
    () => peer.get('f/a', { output: nas.at('other'), exclusive: true }),
    () => guest.get(ticket, { output: nas.at('other'), exclusive: true }),
    () => guest.get(ticket, { output: nas.at('other'), exclusive: true, follow: true }),
  ])
    await assert.rejects(write, { code: 'TARGET_EXISTS' })
  assert.deepEqual([readdirSync(nas.at('clash')), readdirSync(nas.at('other'))], [['z'], ['mine']])

  nas.write('begun/a', 'a')
  await peer.get('f', { output: nas.at('begun'), exclusive: true })
})

for (const isPrivate of [false, true]) {
  test(`the versions of a moved file can be read, and no other content (private: ${isPrivate})`, async () => {
    await using machines = new Cluster()
    const nas = await machines.start('nas')
    const { folders } = nas.peer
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

    const { version } = versions.at(-1)
    const output = nas.at('copy')
    await folders.restore('f', 0, { version, output })
    assert.equal(readFileSync(output, 'utf8'), 'one')

    const { ticket } = await nas.peer.links.create('f/e/b', { version, ticket: true })
    const guest = await machines.start('guest')
    assert.equal(await text(guest.peer.cat(ticket)), 'one')

    await assert.rejects(folders.restore('f', 0, { version, file: 'unrelated' }), /a version of 'e\/b'/)
    await assert.rejects(nas.peer.links.create('f/unrelated', { version, ticket: true }), /a version of 'e\/b'/)
    await assert.rejects(folders.stat('other', 'a', { version }), { code: 'FOLDER_PATH_UNKNOWN' })
    await assert.rejects(folders.restore('f', 1, { version }), { code: 'REQUEST_INVALID' })
  })
}

// A two-way folder between an earlier release and the present program, shared first by one and then by the other.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { installRelease, lacksRelease, releases } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'
import { until } from '../twins/until.ts'
import { hasContents, hasFolders, ok, readTree, untilSynced, writeTree } from './peers.ts'

for (const commit of releases.filter(hasFolders))
  for (const sharer of [commit, 'the present program'])
    test(`a folder shared by ${sharer} syncs both ways with ${commit}`, {
      skip: (await lacksRelease(commit)) ?? false,
    }, async () => {
      await using release = await installRelease(commit)
      await using first = await Program.open(sharer === commit ? release.launch : undefined)
      await using second = await Program.open(sharer === commit ? undefined : release.launch)
      const anna = await first.start('anna')
      await ok(
        { run: (...args) => second.run(second.path('ben'), args) },
        'join',
        String((await ok(anna, 'invite')).line),
      )
      let ben = await second.start('ben')
      const roots = [first.path('docs'), second.path('docs')]
      const large = randomBytes(1_200_000).toString('hex')
      const many = Object.fromEntries(Array.from({ length: 300 }, (_, at) => [`dir0/${at}`, `file ${at}`]))
      await writeTree(roots[0]!, { ...many, large, gone0: 'zero', gone1: 'one', note: 'base' })
      await ok(anna, 'folder', 'share', roots[0]!)
      await until('the folder is listed', async () => (await ok(ben, 'folder', 'ls')).name === 'docs')
      await ok(ben, 'folder', 'open', 'docs', roots[1]!)
      await untilSynced(roots, (files) => files.large === large && Object.keys(files).length === 304)

      for (const [at, root] of roots.entries()) {
        await writeTree(root, { note: `edit ${at}`, [`new/${at}`]: 'new' })
        await rename(join(root, `dir${at}`), join(root, `dir${at + 1}`))
        await rm(join(root, `gone${at}`))
        await untilSynced(
          roots,
          (files) => files.note === `edit ${at}` && `dir${at + 1}/7` in files && Object.keys(files).length === 304,
        )
      }
      // Each restores what the other deleted.
      await ok(ben, 'folder', 'restore', 'docs', 'gone0')
      await ok(anna, 'folder', 'restore', 'docs', 'gone1')
      await untilSynced(roots, (files) => files.gone0 === 'zero' && files.gone1 === 'one')

      await ben.end('SIGTERM')
      for (const root of roots) await writeTree(root, { note: root })
      ben = await second.again('ben', ben)
      await untilSynced(roots, (files) => hasContents(files, ...roots))
      const conflicts = (await ok(ben, 'folder', 'status', 'docs')).conflicts as { path: string }[]
      assert.equal(conflicts.length, 1)
      await ok(ben, 'folder', 'settle', 'docs', conflicts[0]!.path, '--keep', 'file')
      await untilSynced(roots, (files) => Object.keys(files).length === 306)
      for (const peer of [anna, ben])
        await until(
          'the folder is in step',
          async () => (await ok(peer, 'folder', 'status', 'docs')).state === 'in step',
        )
    })

for (const commit of releases.slice(releases.indexOf('1de55c6')))
  test(`a machine that joins ${commit} keeps a folder of the same name apart`, {
    skip: (await lacksRelease(commit)) ?? false,
  }, async () => {
    await using release = await installRelease(commit)
    await using old = await Program.open(release.launch)
    await using present = await Program.open()
    const [anna, ben] = await Promise.all([old.start('anna'), present.start('ben', '--name', 'ben')])
    const [annas, bens, opened] = [old.path('docs'), present.path('docs'), old.path('opened')]
    await writeTree(annas, { a: 'a' })
    await writeTree(bens, { b: 'b' })
    await ok(anna, 'folder', 'share', annas)
    await ok(ben, 'folder', 'share', bens)
    const { renamed } = await ok(ben, 'join', String((await ok(anna, 'invite')).line))
    assert.deepEqual(renamed, [{ from: 'docs', to: 'docs-ben' }])
    await ok(anna, 'folder', 'open', 'docs-ben', opened)
    await untilSynced([bens, opened], (files) => files.b === 'b')
    assert.deepEqual([await readTree(annas), await readTree(bens)], [{ a: 'a' }, { b: 'b' }])
  })

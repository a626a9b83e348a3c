// Two-way folders between the last release and the present program, one shared by each.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { installRelease, lacksRelease, lastRelease } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'
import { until } from '../twins/until.ts'
import { hasContents, ok, readTree, untilSynced, writeTree } from './peers.ts'

const large = randomBytes(1_200_000).toString('hex')
const many = Object.fromEntries(Array.from({ length: 300 }, (_, at) => [`dir0/${at}`, `file ${at}`]))

test(`folders shared by ${lastRelease} and by the present program sync both ways`, {
  skip: (await lacksRelease(lastRelease)) ?? false,
}, async () => {
  await using release = await installRelease(lastRelease)
  await using old = await Program.open(release.launch)
  await using present = await Program.open()
  const anna = await old.start('anna')
  const { line } = await ok(anna, 'invite')
  await ok({ run: (...args) => present.run(present.path('ben'), args) }, 'join', String(line))
  const machines = [
    { program: old, peer: anna },
    { program: present, peer: await present.start('ben') },
  ]
  const folders = [machines, machines.toReversed()].map(([sharer, opener], at) => {
    const name = `docs${at}`
    return { name, sharer, opener, roots: [sharer.program.path(name), opener.program.path(name)] }
  })
  await Promise.all(folders.map(shareAndEdit))
  for (const folder of folders) await makeConflict(folder)
  await Promise.all(folders.map(settleConflict))
})

async function shareAndEdit({ name, sharer, opener, roots }) {
  await writeTree(roots[0], { ...many, large: name + large, gone0: 'zero', gone1: 'one', note: 'base' })
  await ok(sharer.peer, 'folder', 'share', roots[0])
  await until('the folder is listed', async () =>
    (await opener.peer.run('folder', 'ls')).lines.some((folder) => folder.name === name),
  )
  await ok(opener.peer, 'folder', 'open', name, roots[1])
  await untilSynced(roots, (files) => files.large === name + large && Object.keys(files).length === 304)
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
  await ok(opener.peer, 'folder', 'restore', name, 'gone0')
  await ok(sharer.peer, 'folder', 'restore', name, 'gone1')
  await untilSynced(roots, (files) => files.gone0 === 'zero' && files.gone1 === 'one')
}

async function makeConflict({ opener, roots }) {
  await opener.peer.end('SIGTERM')
  for (const root of roots) await writeTree(root, { note: root })
  opener.peer = await opener.program.again(opener.peer.home, opener.peer)
  await untilSynced(roots, (files) => hasContents(files, ...roots))
}

async function settleConflict({ name, sharer, opener, roots }) {
  const { conflicts } = await ok(opener.peer, 'folder', 'status', name)
  assert.equal(conflicts.length, 1)
  await ok(opener.peer, 'folder', 'settle', name, conflicts[0].path, '--keep', 'file')
  await untilSynced(roots, (files) => Object.keys(files).length === 306)
  for (const { peer } of [sharer, opener])
    await until('the folder is in step', async () => (await ok(peer, 'folder', 'status', name)).state === 'in step')
}

test(`a machine that joins ${lastRelease} keeps a folder of the same name apart`, {
  skip: (await lacksRelease(lastRelease)) ?? false,
}, async () => {
  await using release = await installRelease(lastRelease)
  await using old = await Program.open(release.launch)
  await using present = await Program.open()
  const [anna, ben] = await Promise.all([old.start('anna'), present.start('ben', '--name', 'ben')])
  const [annas, bens, opened] = [old.path('docs'), present.path('docs'), old.path('opened')]
  await writeTree(annas, { a: 'a' })
  await writeTree(bens, { b: 'b' })
  await ok(anna, 'folder', 'share', annas)
  await ok(ben, 'folder', 'share', bens)
  await ok(ben, 'join', String((await ok(anna, 'invite')).line))
  // The answer of `join` has the new name only if the members have answered by then.
  const isListed = async () => (await anna.run('folder', 'ls')).lines.some(({ name }) => name === 'docs-ben')
  await until('the folder has its new name', isListed)
  await ok(anna, 'folder', 'open', 'docs-ben', opened)
  await untilSynced([bens, opened], (files) => files.b === 'b')
  assert.deepEqual([await readTree(annas), await readTree(bens)], [{ a: 'a' }, { b: 'b' }])
})

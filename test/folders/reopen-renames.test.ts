// Renames that are made while a folder is closed carry over when it is opened again. Missing files return.
import assert from 'node:assert/strict'
import { existsSync, linkSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { after, describe, test } from 'node:test'
import { clusterOf, synced } from '../twins/cluster.ts'

const cluster = await clusterOf([{ name: 'anna' }, { name: 'ben' }])
const [anna, ben] = cluster
after(() => cluster[Symbol.asyncDispose]())

type Files = Record<string, string>
const move = (member, name: string, from: string, to: string) => renameSync(member.at(name, from), member.at(name, to))

/** Runs `meanwhile` while Ben has the folder closed. */
async function reopen(name: string, files: Files, meanwhile: () => unknown, { shared = {}, opened = {} } = {}) {
  ben.writeAll(name, files)
  await ben.peer.folders.share(ben.at(name), { ...shared, ...opened })
  if (shared.private) await ben.peer.folders.grant(name, 'anna')
  await anna.peer.folders.open(name, anna.at(name))
  await synced(cluster, name)

  await ben.peer.folders.close(name)
  await meanwhile()
  await anna.peer.wait({ folder: name })
  await ben.peer.folders.open(name, ben.at(name), opened)
  await synced(cluster, name)
}

function assertBothHave(name: string, files: Files): void {
  for (const member of [anna, ben]) assert.deepEqual(member.readAll(name), files)
}

describe('reopening a folder', { concurrency: 3 }, () => {
  const kinds = { plain: {}, lean: { opened: { lean: true } }, private: { shared: { private: true } } }
  for (const [name, options] of Object.entries(kinds))
    test(`renames carry over, and missing files return (${name})`, async () => {
      const files = { draft: 'd', lost: 'l', 'old/a': 'a', 'old/in/b': 'b', 'old/lost': 'm', 'x/out': 'o', 'x/n': 'n' }
      const meanwhile = () => {
        move(ben, name, 'draft', 'final')
        move(ben, name, 'old', 'new')
        move(ben, name, 'x/out', 'out')
        for (const path of ['lost', 'new/lost', 'x']) rmSync(ben.at(name, path), { recursive: true })
      }
      await reopen(name, files, meanwhile, options)

      const expected = { final: 'd', lost: 'l', 'new/a': 'a', 'new/in/b': 'b', 'new/lost': 'm', out: 'o', 'x/n': 'n' }
      assertBothHave(name, expected)
      assert.ok(!existsSync(ben.at(name, 'old')))
    })

  test("another machine's edits and additions follow, and its renames lose nothing", async () => {
    await reopen('both', { a: '1', 'd/f': 'f', same: 's', theirs: 't', mine: 'm' }, () => {
      for (const [from, to] of [
        ['a', 'b'],
        ['d', 'e'],
        ['same', 'alike'],
        ['mine', 'taken'],
      ])
        move(ben, 'both', from, to)
      move(anna, 'both', 'same', 'alike')
      move(anna, 'both', 'theirs', 'moved')
      anna.writeAll('both', { a: 'edited', 'd/g': 'g', taken: 'other' })
    })

    const all = anna.readAll('both')
    const contested = Object.keys(all).filter((path) => path.startsWith('taken'))
    assert.deepEqual(contested.map((path) => all[path]).sort(), ['m', 'other'])
    const uncontested = { b: 'edited', 'e/f': 'f', 'e/g': 'g', alike: 's', moved: 't' }
    assertBothHave('both', { ...uncontested, ...Object.fromEntries(contested.map((path) => [path, all[path]])) })
  })

  test('a move to an ignored path, a copy and a lost hard link delete nothing', async () => {
    const files = { '.potluckignore': 'attic', hidden: 'h', copied: 'c', linked: 'l' }
    ben.writeAll('kept', files)
    linkSync(ben.at('kept', 'linked'), ben.at('kept', 'twin'))
    await reopen('kept', {}, () => {
      mkdirSync(ben.at('kept', 'attic'))
      move(ben, 'kept', 'hidden', 'attic/hidden')
      ben.writeAll('kept', { copy: 'c' })
      for (const path of ['copied', 'linked']) rmSync(ben.at('kept', path))
    })

    assert.deepEqual(anna.readAll('kept'), { ...files, copy: 'c', twin: 'l' })
  })
})

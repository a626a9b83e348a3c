// Changes below a real folder are heard of, wherever they are.
import assert from 'node:assert/strict'
import { mkdir, mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { watchTree } from '../../../src/folders/disk/watch-tree.ts'

/** A folder that is watched; `until` resolves when something was heard of a path. */
async function watched(make: (root: string) => Promise<unknown>) {
  const root = await mkdtemp(join(tmpdir(), 'potluck-watch-'))
  await make(root)
  const heard = new Set<string | undefined>()
  const waiting = new Map<string, () => void>()
  const fail = (error: Error) => assert.fail(error)
  const watcher = watchTree(
    root,
    (path) => {
      heard.add(path)
      if (path !== undefined) waiting.get(path)?.()
    },
    fail,
  )
  while (watcher.isStarting) await setImmediate()
  return {
    root,
    heard,
    until: (path: string) => (heard.has(path) ? undefined : new Promise<void>((resolve) => waiting.set(path, resolve))),
    async [Symbol.asyncDispose]() {
      watcher.close()
      await rm(root, { recursive: true, force: true })
    },
  }
}

test('a file that is saved in a folder deep below is heard of', async () => {
  await using tree = await watched((root) => mkdir(join(root, 'a/b'), { recursive: true }))
  await writeFile(join(tree.root, 'a/b/file'), 'x')
  await tree.until('a/b/file')
})

test('so is one in a folder that has just been made, however soon', async () => {
  await using tree = await watched(async () => {})
  await mkdir(join(tree.root, 'new/deeper'), { recursive: true })
  await writeFile(join(tree.root, 'new/deeper/file'), 'x')
  await tree.until('new/deeper/file')
  await writeFile(join(tree.root, 'new/deeper/later'), 'x')
  await tree.until('new/deeper/later')
})

test('a folder with another name is heard of by that', async () => {
  await using tree = await watched((root) => mkdir(join(root, 'old/below'), { recursive: true }))
  await rename(join(tree.root, 'old'), join(tree.root, 'new'))
  await tree.until('new/below')
  tree.heard.clear()
  await writeFile(join(tree.root, 'new/below/file'), 'x')
  await tree.until('new/below/file')
  assert.ok(![...tree.heard].some((path) => path?.startsWith('old')))
})

test('a folder that took the place of another one is heard of too', async () => {
  await using tree = await watched(async (root) => {
    await mkdir(join(root, 'one'))
    await mkdir(join(root, 'other/below'), { recursive: true })
  })
  await rename(join(tree.root, 'other'), join(tree.root, 'one'))
  await tree.until('one/below')
  await writeFile(join(tree.root, 'one/below/file'), 'x')
  await tree.until('one/below/file')
})

// The watcher reports changes anywhere in a real directory tree.
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, rmdirSync, statSync, utimesSync } from 'node:fs'
import { mkdir, mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { watchTree } from '../../../src/folders/disk/fs/watch-tree.ts'

/** A watched directory; `until` resolves when a path has been reported. */
async function watched(make: (root: string) => Promise<unknown>) {
  const root = await mkdtemp(join(tmpdir(), 'potluck-watch-'))
  await make(root)
  const heard = new Set<string | undefined>()
  const waiting = new Map<string | undefined, () => void>()
  const fail = (error: Error) => assert.fail(error)
  const watcher = watchTree(
    root,
    (path) => {
      heard.add(path)
      waiting.get(path)?.()
    },
    fail,
  )
  while (watcher.isStarting) await setImmediate()
  return {
    root,
    heard,
    until: (path?: string) =>
      heard.has(path) ? undefined : new Promise<void>((resolve) => waiting.set(path, resolve)),
    async [Symbol.asyncDispose]() {
      watcher.close()
      await rm(root, { recursive: true, force: true })
    },
  }
}

test('a file saved in a deep directory is reported', async () => {
  await using tree = await watched((root) => mkdir(join(root, 'a/b'), { recursive: true }))
  await writeFile(join(tree.root, 'a/b/file'), 'x')
  await tree.until('a/b/file')
})

test('a file saved right after its directory was created is reported', async () => {
  await using tree = await watched(async () => {})
  await mkdir(join(tree.root, 'new/deeper'), { recursive: true })
  await writeFile(join(tree.root, 'new/deeper/file'), 'x')
  await tree.until('new/deeper/file')
  await writeFile(join(tree.root, 'new/deeper/later'), 'x')
  await tree.until('new/deeper/later')
})

test('changes in a renamed directory are reported under its new name', async () => {
  await using tree = await watched((root) => mkdir(join(root, 'old/below'), { recursive: true }))
  await rename(join(tree.root, 'old'), join(tree.root, 'new'))
  await tree.until('new/below')
  tree.heard.clear()
  await writeFile(join(tree.root, 'new/below/file'), 'x')
  await tree.until('new/below/file')
  assert.ok(![...tree.heard].some((path) => path?.startsWith('old')))
})

test('a directory that replaces another is watched', async () => {
  await using tree = await watched(async (root) => {
    await mkdir(join(root, 'one'))
    await mkdir(join(root, 'other/below'), { recursive: true })
  })
  await rename(join(tree.root, 'other'), join(tree.root, 'one'))
  await tree.until('one/below')
  await writeFile(join(tree.root, 'one/below/file'), 'x')
  await tree.until('one/below/file')
})

const skip = process.platform !== 'linux' && 'only Linux has inotify'

async function makeOld(root: string): Promise<void> {
  const path = join(root, 'old')
  await mkdir(join(path, 'below'), { recursive: true })
  for (const { ctimeMs } = statSync(path); statSync(path).ctimeMs === ctimeMs;) utimesSync(path, 1, 1)
}

test('touching a directory does not list it, but replacing it does', { skip }, async (t) => {
  await using tree = await watched(makeOld)
  const path = join(tree.root, 'old')
  const { birthtimeMs, ctimeMs } = statSync(path)
  if (!birthtimeMs || birthtimeMs === ctimeMs) return t.skip('this disk has no creation times')
  utimesSync(path, 2, 2)
  await tree.until('old')
  assert.ok(!tree.heard.has('old/below'))
  rmdirSync(join(path, 'below'))
  rmdirSync(path)
  mkdirSync(join(path, 'new'), { recursive: true })
  await tree.until('old/new')
})

test('a directory that is created while the queue overflows gets a watcher', { skip }, async (t) => {
  const queued = Number(readFileSync('/proc/sys/fs/inotify/max_queued_events', 'utf8'))
  if (queued !== 16_384) return t.skip('the queue does not have its default size')
  await using tree = await watched((root) => Promise.all(['0', '1'].map((name) => writeFile(join(root, name), ''))))
  // The kernel merges equal events that follow each other.
  for (let at = 0; at <= queued; at++) utimesSync(join(tree.root, `${at % 2}`), at, at)
  mkdirSync(join(tree.root, 'missed'))
  await tree.until(undefined)
  assert.ok(!tree.heard.has('missed'))
  await writeFile(join(tree.root, 'missed/file'), 'x')
  await tree.until('missed/file')
})

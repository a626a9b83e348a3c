// Estimating the size of a DAG from an earlier DAG that shares most of its blocks.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import { measureDag } from '../../../src/content/files/read/dag.ts'
import { measureLaterDag } from '../../../src/content/files/read/later-dag.ts'
import { MemoryBlocks } from '../../twins/memory-blocks.ts'
import { putFolder, putRaw } from './dags.ts'

type Tree = string | Tree[]

async function putTree(blocks: MemoryBlocks, tree: Tree): ReturnType<typeof putRaw> {
  if (typeof tree === 'string') return await putRaw(blocks, tree)
  return await putFolder(blocks, await Promise.all(tree.map(async (one, at) => [`${at}`, await putTree(blocks, one)])))
}

async function measured(before: Tree, now: Tree) {
  const blocks = new MemoryBlocks()
  const [earlier, root] = [await putTree(blocks, before), await putTree(blocks, now)]
  const [{ dagBytes: had }, { dagBytes: whole }] = [await measureDag(blocks, earlier), await measureDag(blocks, root)]
  blocks.asked.length = 0
  const found = await measureLaterDag(blocks, root, { root: earlier, dagBytes: had })
  return { had, whole, found, asked: blocks.asked.length }
}

test('the estimate is never below the real size', async () => {
  const { tree } = fc.letrec<{ tree: Tree }>((tie) => ({
    tree: fc.oneof(
      { depthSize: 'small' },
      fc.constantFrom('', 'a', 'bc', 'def'),
      fc.array(tie('tree'), { maxLength: 4 }),
    ),
  }))
  await fc.assert(
    fc.asyncProperty(tree, tree, async (before, now) => {
      const { whole, found } = await measured(before, now)
      assert.ok(found >= whole, `${found} instead of ${whole}`)
    }),
  )
})

test('only what has changed is read', async () => {
  const folders = Array.from({ length: 100 }, (_, at) => [`one of ${at}`, `another of ${at}`])
  const { whole, had, found, asked } = await measured(folders, [...folders.slice(1), [`one of 0`, 'changed']])
  assert.ok(found < had + whole, 'what both have counts once')
  assert.ok(asked < 10, `${asked} blocks were read`)
})

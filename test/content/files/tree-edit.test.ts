// Edits of a tree, against a model of its paths. The result must be what a fresh add of the model gives.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { addUpload } from '../../../src/content/files/add/upload.ts'
import { entryOf, TreeEdit } from '../../../src/content/files/edit/tree-edit.ts'
import { resolvePath } from '../../../src/content/files/read/resolve.ts'
import { encodePb } from '../../../src/content/files/unixfs/dag-pb.ts'
import { hashOf } from '../../../src/content/files/unixfs/hamt.ts'
import { unixfsV0, unixfsV1 } from '../../../src/content/files/unixfs/profiles.ts'
import { unixfsOf } from '../../../src/content/files/unixfs/unixfs.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { MemoryBlocks } from '../../twins/memory-blocks.ts'

/** A file is its text. A directory has entries, and attributes unless an edit has made it. */
const directory = (entries = [], attributes = {}) => ({ entries: new Map(entries), attributes })
const isFile = (node) => typeof node === 'string'

async function* once(text) {
  yield Buffer.from(text)
}

function* uploadOf(node, path = ['root']) {
  if (isFile(node)) return yield { type: 'file', path, attributes: {}, content: once(node) }

  yield { type: 'directory', path, attributes: node.attributes }
  for (const [name, child] of node.entries) yield* uploadOf(child, [...path, name])
}

async function added(blocks, profile, node) {
  const options = { profile, wrap: false, keepsEmptyDirectories: true, attributes: {}, entriesMax: 1e6, onAdded() {} }
  const [{ cid }] = await addUpload(blocks, uploadOf(node), options)
  return await blocks.get(cid)
}

/** Like a store, it shows the blocks of an edit only when they are flushed. */
async function edited(blocks, profile, root, work) {
  const written = []
  const tree = new TreeEdit({ profile, reader: blocks, writer: { put: async (block) => written.push(block) } }, root)
  await work(tree)

  const cid = await tree.finish()
  for (const block of written) await blocks.put(block)
  return await blocks.get(cid)
}

const refusal = (code) => Object.assign(new Error(code), { code })

function parentIn(root, path, { creates }) {
  let parent = root
  for (const name of path.slice(0, -1)) {
    if (!parent.entries.has(name) && !creates) throw refusal('PATH_NOT_FOUND')
    if (!parent.entries.has(name)) parent.entries.set(name, directory())
    parent = parent.entries.get(name)
    if (isFile(parent)) throw refusal('NOT_DIRECTORY')
  }
  return parent.entries
}

function applyToModel(root, { kind, path, to, node }) {
  const name = path.at(-1)
  const entries = parentIn(root, path, { creates: kind === 'set' || kind === 'makeDirectory' })
  const existing = entries.get(name)

  if (kind === 'set' || kind === 'makeDirectory') {
    const next = kind === 'set' ? structuredClone(node) : directory()
    if (existing !== undefined && isFile(existing) !== isFile(next)) throw refusal('TARGET_EXISTS')
    if (kind === 'set' || existing === undefined) entries.set(name, next)
    return
  }

  if (!entries.delete(name)) throw refusal('PATH_NOT_FOUND')
  if (kind === 'delete') return

  if (`${to.join('/')}/`.startsWith(`${path.join('/')}/`)) throw refusal('NAME_INVALID')
  const target = parentIn(root, to, { creates: true })
  if (target.has(to.at(-1))) throw refusal('TARGET_EXISTS')
  target.set(to.at(-1), existing)
}

async function applyToTree(tree, { kind, path, to, node }, add) {
  if (kind === 'set') await tree.set(path, entryOf(await add(node)))
  else await tree[kind](path, to)
}

/** Some of them share a slot of a sharded directory. */
const alike = Array.from({ length: 3_000 }, (_, at) => `n${at}`).filter((name) => hashOf(unixfsV1, name)[0] === '\0')
const names = ['a', 'b', 'é', '😀', ...alike.slice(0, 4)]

const anyName = fc.constantFrom(...names)
const anyFile = fc.nat(300).map((length) => 'x'.repeat(length))
const anyAttributes = fc.constantFrom({}, { mode: 0o2750 }, { mode: 0, mtimeNs: -1_500_000_001n }, { mtimeNs: 17n })
const anyDirectory = (child) =>
  fc.tuple(fc.array(fc.tuple(anyName, child), { maxLength: 10 }), anyAttributes).map((parts) => directory(...parts))
const anyNode = fc.oneof(anyFile, anyDirectory(anyFile))
const anyPath = fc.oneof(fc.tuple(anyName), fc.array(anyName, { minLength: 1, maxLength: 3 }))
const anyKind = fc.constantFrom('set', 'set', 'makeDirectory', 'move', 'delete', 'delete')
const anyChange = fc.record({ kind: anyKind, path: anyPath, to: anyPath, node: anyNode })

for (const { name, ...rules } of [unixfsV1, unixfsV0])
  test(`random edits give the CID of a fresh add, with ${name}`, async () => {
    // Directories are sharded from about five entries on, and files have several chunks.
    const profile = { name, ...rules, shardAboveBytes: 190, chunkBytes: 128 }
    const seen = new Set()

    const rounds = fc.array(fc.array(anyChange, { maxLength: 6 }), { minLength: 4, maxLength: 8 })
    const property = fc.property(anyDirectory(anyNode), rounds, async (first, rounds) => {
      const blocks = new MemoryBlocks()
      const add = (node) => added(blocks, profile, node)
      let model = first
      let root = await add(model)

      for (const changes of rounds) {
        const valid = []
        for (const change of changes) {
          const next = structuredClone(model)
          const code = await Promise.try(applyToModel, next, change).catch((error) => error.code)
          if (!code) {
            model = next
            valid.push(change)
            continue
          }

          seen.add(code)
          const applyAll = async (tree) => {
            for (const one of [...valid, change]) await applyToTree(tree, one, add)
          }
          await assert.rejects(edited(blocks, profile, root, applyAll), { code })
        }

        const before = root
        root = await edited(blocks, profile, root, async (tree) => {
          for (const change of valid) await applyToTree(tree, change, add)
        })
        assert.equal(`${root.cid}`, `${(await added(new MemoryBlocks(), profile, model)).cid}`)
        seen.add(`${unixfsOf(before).type} to ${unixfsOf(root).type}`)
      }
    })
    await fc.assert(property, { numRuns: 80 })

    const forms = ['directory to directory', 'directory to shard', 'shard to directory', 'shard to shard']
    const codes = ['NAME_INVALID', 'NOT_DIRECTORY', 'PATH_NOT_FOUND', 'TARGET_EXISTS']
    assert.deepEqual([...seen].sort(), [...codes, ...forms])
  })

const many = (count, child) => directory(Array.from({ length: count }, (_, at) => [`entry-${at}`, child(at)]))

test('an edit reads only the directories on its paths', async () => {
  const blocks = new MemoryBlocks()
  const model = many(10, (outer) => many(10, (inner) => many(10, (at) => `${outer} ${inner} ${at}`)))
  const root = await added(blocks, unixfsV1, model)
  const file = entryOf(await added(blocks, unixfsV1, 'new'))
  const { way } = await resolvePath(blocks, { root: root.cid, path: ['entry-1', 'entry-2'] })

  blocks.asked.length = 0
  const result = await edited(blocks, unixfsV1, root, async (tree) => {
    await tree.set(['entry-1', 'entry-2', 'entry-3'], file)
    await tree.move(['entry-4'], ['entry-1', 'moved'])
    await tree.delete(['entry-5'])
  })

  assert.deepEqual(new Set(blocks.asked.map(String)), new Set([...way, result.cid].map(String)))
})

test('a change among 20,000 entries reads a few of their shards', async () => {
  const blocks = new MemoryBlocks()
  const root = await added(blocks, unixfsV1, many(20_000, String))
  const file = entryOf(await added(blocks, unixfsV1, 'longer'))
  const readsOf = async (work) => {
    blocks.asked.length = 0
    await edited(blocks, unixfsV1, root, work)
    return new Set(blocks.asked.map(String)).size
  }

  assert.ok((await readsOf((tree) => tree.set(['entry-7'], file))) <= 4)
  // A directory that shrinks is read until it has proved too large for one block.
  assert.ok((await readsOf((tree) => tree.delete(['entry-7']))) <= 120)
})

test('a directory with a name that is not UTF-8 is refused, since writing it again would change that name', async () => {
  const blocks = new MemoryBlocks()
  const file = entryOf(await added(blocks, unixfsV1, 'content'))
  const bytes = Buffer.from(encodePb(Uint8Array.of(8, 1), [{ ...file, name: 'caf\ufffd' }]))
  const setIn = async (block) => {
    await blocks.put(block)
    return await edited(blocks, unixfsV1, block, (tree) => tree.set(['other'], file))
  }

  const valid = await setIn(Block.of(codecs.dagPb, Buffer.from(bytes)))
  assert.equal(unixfsOf(valid).links[0].name, 'caf\ufffd')

  bytes.write('\xe9ab', bytes.indexOf('caf') + 3, 'latin1')
  await assert.rejects(setIn(Block.of(codecs.dagPb, bytes)), { code: 'NAME_INVALID' })
})

test('no edit makes a tree deeper than an add may', async () => {
  const blocks = new MemoryBlocks()
  const names = (length) => Array.from({ length }, () => 'd')
  const empty = await added(blocks, unixfsV1, directory())
  const root = await edited(blocks, unixfsV1, empty, (tree) => tree.makeDirectory(names(300)))
  const after = (work) => edited(blocks, unixfsV1, root, work)
  const tooDeep = { code: 'TOO_DEEP' }

  await after((tree) => tree.set(['x', ...names(211)], entryOf(root)))
  await assert.rejects(
    after((tree) => tree.set(['x', ...names(212)], entryOf(root))),
    tooDeep,
  )

  await after((tree) => tree.move(['d'], ['x', ...names(212)]))
  await assert.rejects(
    after((tree) => tree.move(['d'], ['x', ...names(213)])),
    tooDeep,
  )

  const deepenAndMove = async (tree) => {
    await tree.makeDirectory(names(512))
    await tree.move(['d'], ['x', 'd'])
  }
  await assert.rejects(after(deepenAndMove), tooDeep)
})

// Incremental changes of sharded directories. After any changes, the result equals a full rebuild.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { exporter } from 'ipfs-unixfs-exporter'
import { importer } from 'ipfs-unixfs-importer'
import type { CID } from 'multiformats/cid'
import { resolvePath } from '../../../src/content/files/read/resolve.ts'
import { changeDirectoryLinks } from '../../../src/content/files/unixfs/change-directory.ts'
import { type PackedLink, packed } from '../../../src/content/files/unixfs/dag-pb.ts'
import { directoryBlocks } from '../../../src/content/files/unixfs/directory.ts'
import { hashOf } from '../../../src/content/files/unixfs/hamt.ts'
import { defaultProfile, type Profile } from '../../../src/content/files/unixfs/profiles.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { MemoryBlocks } from '../../twins/memory-blocks.ts'

/** Split early, so that a few names fill several levels. */
const profiles: Profile[] = [
  { ...defaultProfile, shardAboveBytes: 400 },
  { ...defaultProfile, shardAboveBytes: 400, shardBy: 'links-bytes', shardBits: 6 },
]

/** Some whose hashes begin alike, and so share one slot, or two levels of them. */
const names = (() => {
  const all = Array.from({ length: 60_000 }, (_, at) => `n${at}`)
  const alike = (characters: number) =>
    Map.groupBy(all, (name) => hashOf(defaultProfile, name).slice(0, characters)).values()
  const [deep, wide] = [alike(2).find(({ length }) => length > 3)!, alike(1).next().value!]
  return [...new Set([...deep.slice(0, 4), ...wide.slice(0, 8), ...all.slice(0, 12)])]
})()

function linkOf(name: string, content: number): PackedLink {
  const { cid } = Block.of(codecs.raw, Buffer.from(String(content)))
  return packed({ name, cid, tsize: 10 ** content })
}

async function built(profile: Profile, blocks: MemoryBlocks, entries: Iterable<PackedLink>) {
  const making = directoryBlocks(profile, [...entries])
  let next = making.next()
  for (; !next.done; next = making.next()) await blocks.put(next.value)
  return next.value
}

test('an incrementally changed directory equals a rebuilt one', async () => {
  const entry = fc.tuple(fc.constantFrom(...names), fc.option(fc.nat(9), { nil: undefined }))
  const rounds = fc.array(fc.array(entry, { minLength: 1, maxLength: 6 }), { minLength: 1, maxLength: 8 })
  let inPlace = 0
  await fc.assert(
    fc.property(
      fc.subarray(names, { minLength: 8 }),
      rounds,
      fc.constantFrom(...profiles),
      async (first, rounds, profile) => {
        const blocks = new MemoryBlocks()
        const entries = new Map(first.map((name) => [name, linkOf(name, 1)]))
        let { cid } = await built(profile, blocks, entries.values())
        for (const round of rounds) {
          const changes = new Map(round.map(([name, now]) => [name, now === undefined ? undefined : linkOf(name, now)]))
          for (const [name, now] of changes) {
            if (now) entries.set(name, now)
            else entries.delete(name)
          }
          const changed = await changeDirectoryLinks({ profile, reader: blocks, writer: blocks }, cid, changes)
          const anew = await built(profile, blocks, entries.values())
          if (changed) {
            inPlace++
            assert.deepEqual([changed.cid.toString(), changed.tsize], [anew.cid.toString(), anew.tsize])
          }
          cid = anew.cid
        }
      },
    ),
    { numRuns: 300 },
  )
  assert.ok(inPlace > 100, `${inPlace} changes were made in place`)
})

test('a HAMT with a fan-out of 64 is what the reference importer builds, and both readers find its entries', async () => {
  const blocks = new MemoryBlocks()
  const profile = profiles[1]!
  const many = Array.from({ length: 700 }, (_, at) => `file ${at}`)
  const { cid } = await built(
    profile,
    blocks,
    many.map((name) => ({ ...linkOf(name, 1), tsize: 1 })),
  )
  const files = many.map((path) => ({ path, content: Buffer.from('1') }))
  const options = { wrapWithDirectory: true, shardFanoutBits: 6, shardSplitThresholdBytes: 400 }
  const imported = await Array.fromAsync(importer(files, { put: async (cid) => cid }, options))
  assert.equal(cid.toString(), imported.at(-1)!.cid.toString())
  const leaf = Block.of(codecs.raw, Buffer.from('1'))
  await blocks.put(leaf)
  const store = {
    async *get(cid: CID) {
      yield (await blocks.get(cid)).bytes
    },
  }
  for (const name of many.slice(0, 100)) {
    assert.ok((await resolvePath(blocks, { root: cid, path: [name] })).cid.equals(leaf.cid))
    assert.ok((await exporter(`${cid}/${name}`, store)).cid.equals(leaf.cid))
  }
})

// A guest asks for every block of a store that also has other pins, a private folder and earlier versions.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { seededRandom } from '../../../../src/base/random.ts'
import { addPath, discardingWriter } from '../../../../src/content/files/add/add.ts'
import { defaultProfile } from '../../../../src/content/files/unixfs/profiles.ts'
import { codecs, isPrivateBlock } from '../../../../src/core/block.ts'
import { bytesOf, clusterOf, MiB, settle } from '../../../twins/cluster.ts'
import { everyBlockOf } from '../../../twins/every-block.ts'
import { gives, sending, visitOf } from './guest.ts'

const firstSeed = Number(process.env.POTLUCK_TEST_SEED ?? 1)

/** The blocks of a directory, computed from the disk. */
async function blocksOf(path) {
  const cids = new Set()
  await addPath({ writer: { ...discardingWriter, put: async ({ cid }) => cids.add(`${cid}`) } }, path, {
    profile: defaultProfile,
  })
  return cids
}

for (const seed of [firstSeed, firstSeed + 1])
  test(`a guest gets exactly the shared blocks, seed ${seed}`, async () => {
    const random = seededRandom(seed)
    const below = (count) => Math.floor(random.unit() * count)
    // Few contents, so that shared and other DAGs have blocks in common.
    const contents = Array.from({ length: 30 }, (_, at) => bytesOf(1 + below(at % 6 ? 9_000 : 3 * MiB), at))
    const files = () => Object.fromEntries(['a', 'b', 'sub/c', 'sub/d'].map((name) => [name, contents[below(30)]]))

    await using cluster = await clusterOf([{}, {}])
    const [anna] = cluster
    const ever = new Set()
    const earlierRoots = []
    const pins = []
    for (let round = 0; round < 3; round++) {
      for (const name of ['diary', 'site', 'pinned']) {
        anna.writeAll(name, files())
        for (const cid of await blocksOf(anna.at(name))) ever.add(cid)
      }
      if (round === 0)
        for (const name of ['diary', 'site'])
          await anna.peer.folders.share(anna.at(name), { private: name === 'diary' })
      pins.push((await anna.peer.add(anna.at('pinned'))).cid)
      await settle(cluster)
      earlierRoots.push(CID.parse((await anna.folder('site')).cid))
    }

    const stored = await everyBlockOf(anna)
    assert.ok(stored.some(isPrivateBlock))
    for (const { multihash } of stored)
      for (const codec of [codecs.raw, codecs.dagPb, codecs.dagCbor]) ever.add(`${CID.createV1(codec, multihash)}`)

    await using sent = await sending(anna.peer, anna.at('pinned/sub'))
    const tickets = { 'pinned/sub': sent.ticket }
    for (const path of ['site', 'site/sub', 'diary/sub', 'pinned'])
      tickets[path] = (await anna.peer.links.create(path === 'pinned' ? pins.at(-1) : path, { ticket: true })).ticket

    for (const [path, ticket] of Object.entries(tickets)) {
      const shared = await blocksOf(anna.at(path))
      using visit = visitOf(ticket)
      const { dialog } = await visit.look({})

      for (const cid of ever)
        for (const question of ['have', 'want', 'share'])
          assert.equal(await gives(dialog, question, CID.parse(cid)), shared.has(cid), `${question} ${cid} of ${path}`)
    }

    using visit = visitOf(tickets.site)
    for (const root of [earlierRoots[0], CID.parse(pins.at(-1))])
      await assert.rejects(visit.enter('blocks', root, {}), /has changed/)
  })

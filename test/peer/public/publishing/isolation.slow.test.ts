// What can become public, in a store that also has other pins, a private folder and earlier versions.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encode } from '@ipld/dag-cbor'
import { CID } from 'multiformats/cid'
import { seededRandom } from '../../../../src/base/random.ts'
import { walkDag } from '../../../../src/content/files/read/dag.ts'
import { Block, codecs, isPrivateBlock, keyOfBlock } from '../../../../src/core/block.ts'
import { refusal } from '../../../folders/private/readers.ts'
import { bytesOf, clusterOf, MiB, settle } from '../../../twins/cluster.ts'
import { everyBlockOf } from '../../../twins/every-block.ts'
import { listAt, servedBy, serving, strangerAt } from './stranger.ts'

const firstSeed = Number(process.env.POTLUCK_TEST_SEED ?? 1)
const rawCid = (text) => Block.of(codecs.raw, Buffer.from(text)).cid
const storeOf = (machine) => machine.peer.rpc.deps.store

for (const seed of [firstSeed, firstSeed + 1])
  test(`a public peer gets exactly the published blocks, seed ${seed}`, async () => {
    const random = seededRandom(seed)
    const below = (count) => Math.floor(random.unit() * count)
    // Few contents, so that published and unpublished DAGs share blocks.
    const contents = Array.from({ length: 30 }, (_, at) => bytesOf(1 + below(at % 6 ? 9_000 : 3 * MiB), at))
    const files = () => Object.fromEntries(['a', 'b', 'sub/c', 'sub/d'].map((name) => [name, contents[below(30)]]))

    await using cluster = await clusterOf([serving, {}])
    const [anna] = cluster
    anna.writeAll('diary', { ...files(), secret: 'confidential' })
    anna.writeAll('site', files())
    await anna.peer.folders.share(anna.at('diary'), { private: true })
    await anna.peer.folders.share(anna.at('site'))

    const published = []
    for (let round = 0; round < 3; round++) {
      await settle(cluster)
      anna.writeAll(`pin${round}`, files())
      anna.writeAll('site', files())
      const { cid } = await anna.peer.add(anna.at(`pin${round}`))
      await settle(cluster)

      const ref = (round === 1 ? cid : 'site') + ['', '/sub'][below(2)]
      published.push((await anna.peer.publish(ref)).cid)
    }
    anna.write('site/sub/c', 'a later edit')
    await settle(cluster)

    const stored = await everyBlockOf(anna)
    assert.ok(stored.some(isPrivateBlock))
    await using stranger = await strangerAt(await servedBy(anna))

    for (let left = published.length; left >= 0; left--) {
      const roots = published.map((cid) => CID.parse(cid))
      const expected = new Set(await Array.fromAsync(walkDag(storeOf(anna), roots), ({ cid }) => keyOfBlock(cid)))
      assert.ok(expected.isSubsetOf(new Set(stored.map(keyOfBlock))))

      for (const cid of [...stored, ...roots, rawCid('confidential'), rawCid('a later edit')])
        assert.equal(await stranger.ask(cid), expected.has(keyOfBlock(cid)) ? 4 : 0, `${cid}`)

      if (left > 0) await anna.peer.unpublish(published.splice(below(left), 1)[0])
    }
    assert.doesNotMatch(stranger.protocols().join(), /records|members|pins|publishing/)
  })

test('private content and the history of a folder are refused, however they are named', async () => {
  await using cluster = await clusterOf([{ gateway: '127.0.0.1:0' }, {}])
  const [anna] = cluster
  const { peer } = anna
  anna.writeAll('diary', { secret: 'confidential', empty: '' })
  anna.writeAll('site', { page: 'first draft', empty: '' })
  await peer.folders.share(anna.at('diary'), { private: true })
  await peer.folders.share(anna.at('site'))
  await settle(cluster)

  const store = storeOf(anna)
  const put = async (block) => {
    using lease = store.lease('test')
    await using writer = store.writer(lease)
    await writer.put(block)
    await writer.flush()
    return `${block.cid}`
  }
  const linkTo = (link) => put(Block.of(codecs.dagCbor, encode({ link })))
  const secret = rawCid('confidential')
  const roots = store.pins.names('').map((name) => store.pins.kept(name))
  await peer.names.set('alias', `${secret}`)

  const refs = ['diary', 'diary/secret', 'alias', `${secret}`, (await anna.folder('diary')).cid]
  refs.push(await linkTo(secret), `${await linkTo(secret)}/link`, `http://127.0.0.1/ipfs/${secret}`)
  refs.push(`${roots.find(isPrivateBlock)}`, await linkTo(roots.find(isPrivateBlock)))
  for (const ref of refs) await assert.rejects(peer.publish(ref), refusal('REQUEST_INVALID', /private folder/), ref)
  await assert.rejects(peer.publish((await peer.links.create('diary')).url), refusal('REF_INVALID'))

  const { ticket } = await peer.links.create('diary', { ticket: true })
  await assert.rejects(peer.publish(ticket), refusal('REQUEST_INVALID', /ticket/))

  // As after a folder was made private.
  const leftover = await put(Block.of(codecs.raw, Buffer.from('confidential')))
  await assert.rejects(peer.publish(leftover), refusal('REQUEST_INVALID', /private folder/))

  const plain = await Array.fromAsync(
    walkDag(
      store,
      roots.filter((root) => !isPrivateBlock(root)),
    ),
  )
  const internal = plain.filter(({ cid }) => cid.code === codecs.dagCbor)
  assert.ok(internal.length >= 5)
  for (const { cid } of internal)
    for (const ref of [`${cid}`, await linkTo(cid)])
      await assert.rejects(peer.publish(ref), refusal('REQUEST_INVALID', /history/), ref)
  assert.deepEqual(await listAt(anna), [])

  const site = await peer.publish((await anna.folder('site')).cid)
  const { conversion } = await peer.folders.set('site', { private: true, dryRun: true })
  assert.deepEqual(conversion.affected, [{ kind: 'publication', name: site.cid }])

  for (const value of [{}, [], { rows: [[1, 2]] }, { parts: [rawCid('first draft')] }])
    await peer.publish(await put(Block.of(codecs.dagCbor, encode(value))))
})

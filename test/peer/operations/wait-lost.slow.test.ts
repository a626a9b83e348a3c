// `wait` when the blocks of a folder are on no machine any more.
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { bytesOf, clusterOf, MiB, settle } from '../../twins/cluster.ts'

test('lost files are named before the search for their blocks has ended', async () => {
  await using cluster = await clusterOf([{}, {}])
  const [a, b] = cluster
  await a.peer.folders.create('films')
  await a.peer.folders.put('films', 'gone', Readable.from([bytesOf(2 * MiB, 1)]))
  await settle(cluster)
  for (const path of cluster.flatMap((machine) => machine.blockFiles())) rmSync(path)
  await Promise.all(cluster.map(({ peer }) => peer.verify()))
  await b.peer.folders.open('films', b.at('films'))
  await assert.rejects(b.peer.wait({ folder: 'films' }), ({ reasons }) => {
    assert.partialDeepStrictEqual(reasons, [{ kind: 'lost', folder: 'films', paths: ['gone'] }])
    return reasons.length === 1
  })
})

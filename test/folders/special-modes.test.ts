// Warnings about mode bits that are not shared.
import assert from 'node:assert/strict'
import { chmodSync } from 'node:fs'
import { test } from 'node:test'
import { Cluster } from '../twins/cluster.ts'

test('a tree of setgid directories gets one warning', { skip: process.platform !== 'linux' }, async () => {
  await using cluster = new Cluster()
  const anna = await cluster.start('anna')
  const { peer } = anna
  anna.writeAll('notes', { 'team/a': 'a' })
  chmodSync(anna.at('notes/team'), 0o2775)
  anna.writeAll('notes', { 'team/b/c/d': 'd' })
  await peer.folders.share(anna.at('notes'))
  const { warnings } = await peer.folders.scan('notes')
  assert.deepEqual(
    warnings.map(({ path }) => path),
    ['team'],
  )
})

// Warnings about mode bits that are not shared.
import assert from 'node:assert/strict'
import { chmodSync, rmSync } from 'node:fs'
import { test } from 'node:test'
import { Member } from './pair.ts'

test('a tree of setgid directories gets one warning', { skip: process.platform !== 'linux' }, async (context) => {
  const anna = new Member()
  context.after(() => rmSync(anna.at(), { recursive: true }))
  await anna.start('anna')
  await using peer = anna.peer
  anna.write('notes', { 'team/a': 'a' })
  chmodSync(anna.at('notes/team'), 0o2775)
  anna.write('notes', { 'team/b/c/d': 'd' })
  await peer.folders.share(anna.at('notes'))
  const { warnings } = await peer.folders.scan('notes')
  assert.deepEqual(
    warnings.map(({ path }) => path),
    ['team'],
  )
})

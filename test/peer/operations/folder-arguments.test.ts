// JavaScript callers of the library get neither type checking nor the validation of the HTTP API.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { Cluster } from '../../twins/cluster.ts'

test('invalid modes, choices and times are refused and change nothing', async () => {
  await using cluster = new Cluster()
  const anna = await cluster.start('anna')
  const { peer } = anna
  const { folders } = peer
  const copy = 'a (conflict of ben, 2026-12-24 18.05.11)'
  anna.writeAll('', { 'notes/a': 'a', [`notes/${copy}`]: 'b', 'other/c': 'c' })
  await folders.share(anna.at('notes'))
  const { cid } = await folders.scan('notes')
  for (const call of [
    () => folders.restore('notes'),
    () => folders.restore('notes', null),
    () => folders.restore('notes', 'yesterday'),
    () => folders.restore('notes', { file: 'a' }),
    () => Array.fromAsync(folders.diff('notes', '2h')),
    () => folders.share(anna.at('other'), { mode: 'receive-only' }),
    () => folders.open('other', anna.at('other'), { mode: null }),
    () => folders.settle('notes', copy, 'original'),
    () => folders.put('notes', 'b', Readable.from([]), { modifiedMs: Number.NaN }),
    () => folders.put('notes', 'b', Readable.from([]), { modifiedMs: 1.8e18 }),
  ])
    await assert.rejects(call, { code: 'REQUEST_INVALID' }, String(call))
  assert.equal((await anna.folder('notes')).cid, cid)
  assert.equal((await Array.fromAsync(folders.list())).length, 1)
  assert.equal((await Array.fromAsync(folders.diff('notes', new Date(0)))).length, 2)
})

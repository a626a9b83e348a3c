// A read error must not make local snapshots look absent, because the next change would then release them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LocalRoots } from '../../../src/folders/snapshots/local.ts'

function failingWith(code: string): LocalRoots {
  const pins = { kept: () => 'root', names: () => ['checkpoint'] }
  const get = () => Promise.reject(Object.assign(new Error(code), { code }))
  return new LocalRoots({ pins, get }, 'folder')
}

for (const list of ['snapshots', 'checkpoints'])
  test(`local ${list} count as absent only if their block is lost`, async () => {
    await assert.rejects(failingWith('EMFILE')[list](), { code: 'EMFILE' })
    assert.deepEqual(await failingWith('CORRUPT')[list](), [])
  })

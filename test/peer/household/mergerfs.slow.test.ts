// A home directory on a file system without shared memory maps cannot be used. It is not damaged, so the error must not
// advise moving its catalog away.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { test } from 'node:test'
import { Program } from '../../twins/program.ts'

test('a home directory in a mergerfs pool is refused with advice, and is not damaged', async (t) => {
  await using program = await Program.open()
  const peer = await program.start('disk/home')
  const [{ cid }] = (await program.run(program.path('disk/home'), ['add', '-'], Buffer.from('kept'))).lines
  await peer.end('SIGTERM')
  mkdirSync(program.path('pool'))
  if (
    spawnSync('mergerfs', ['-o', 'cache.files=off,minfreespace=1M', program.path('disk'), program.path('pool')])
      .status !== 0
  )
    return t.skip('mergerfs cannot be mounted')
  const { code, stderr } = await program
    .run(program.path('pool/home'), ['cat', cid])
    .finally(() => spawnSync('fusermount', ['-uz', program.path('pool')]))
  if (code === 0) return t.skip('this mergerfs has shared memory maps')
  assert.match(stderr, /STORE_FAILED.*potluck disk add/)
  assert.equal((await program.run(program.path('disk/home'), ['cat', cid])).stdout, 'kept')
})

// Checks the model of a layout transition exhaustively with spin, and that spin rejects each planted bug.
import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'

const missing = ['spin', 'gcc'].find((program) => spawnSync(program, ['-V']).error)
const skip = missing ? `${missing} is not installed` : false

async function verify(...defines) {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'potluck-spin-'))
  const run = (program, ...args) => promisify(execFile)(program, args, { cwd: directory.path })
  await run('spin', ...defines, '-a', join(import.meta.dirname, 'layout.pml'))
  await run('gcc', '-O1', '-DSAFETY', '-DMEMLIM=2048', '-o', 'pan', 'pan.c')
  // -E: a proposer that was outbid or fenced stops, which is no deadlock.
  return (await run('./pan', '-E', '-n')).stdout
}

test('no interleaving of a transition reports two values', { skip }, async (t) => {
  const output = await verify()
  assert.match(output, /errors: 0/)
  assert.doesNotMatch(output, /not completed|too small|out of memory/)
  t.diagnostic(output.match(/\S+ states, stored/)[0])
})

for (const bug of ['NO_FENCE', 'NO_PREVIOUS', 'EARLY_END', 'COPY_IS_VOTE'])
  test(`a planted bug is rejected: ${bug}`, { skip }, async () => {
    assert.match(await verify(`-D${bug}`), /assertion violated/)
  })

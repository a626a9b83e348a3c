// Histories of real peers, judged by Porcupine (https://github.com/anishathalye/porcupine). SEED chooses other victims and operations,
// and FAULTS another sequence for the test of presence.
import assert from 'node:assert/strict'
import { execFile, execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'

const here = import.meta.dirname
const works = (command, ...args) => spawnSync(command, args).status === 0
const skip =
  (!works('go', 'version') && 'Porcupine needs Go') ||
  (!works('unshare', '--net', 'nft', 'list', 'ruleset') && 'splits need root and nftables')

async function judge(context, faults, ...launch) {
  const command = ['--net', process.execPath, join(here, 'record.ts'), process.env.SEED ?? '1', faults, ...launch]
  const { stdout } = await promisify(execFile)('unshare', command, { maxBuffer: 1e8 })
  const kinds = Map.groupBy(JSON.parse(stdout), ({ kind, outcome }) => `${kind} ${outcome}`)
  context.diagnostic(Array.from(kinds, ([kind, all]) => `${kind}: ${all.length}`).join(', '))
  for (const kind of ['read ok', 'write ok', 'cas ok', 'cas mismatch']) assert.ok(kinds.has(kind), `no ${kind}`)
  return JSON.parse(execFileSync('go', ['run', '.'], { cwd: here, input: stdout }))
}

test('strict operations are linearizable under splits, kills, joins and forgets', {
  skip,
}, async (context) => {
  const verdicts = await judge(context, 'split,join,kill,join,split,forget,kill')
  assert.deepEqual(
    Object.entries(verdicts).filter(([, verdict]) => verdict !== 'Ok'),
    [],
  )
})

test('strict operations are linearizable while presence changes', { skip }, async (context) => {
  const verdicts = await judge(context, process.env.FAULTS ?? 'alone,flip')
  assert.deepEqual(new Set(Object.values(verdicts)), new Set(['Ok']))
})

test('a planted bug is rejected', { skip }, async (context) => {
  assert.ok(Object.values(await judge(context, 'split', join(here, 'planted-bug.ts'))).includes('Illegal'))
})

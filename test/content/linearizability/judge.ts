// Records a history of real peers, and has Porcupine (https://github.com/anishathalye/porcupine) judge it. SEED chooses other victims
// and operations.
import assert from 'node:assert/strict'
import { execFile, execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'

const here = import.meta.dirname
const works = (command, ...args) => spawnSync(command, args).status === 0
export const skip =
  (!works('go', 'version') && 'Porcupine needs Go') ||
  (!works('unshare', '--net', 'nft', 'list', 'ruleset') && 'splits need root and nftables')

export async function judge(context, faults, ...launch) {
  const command = ['--net', process.execPath, join(here, 'record.ts'), process.env.SEED ?? '1', faults, ...launch]
  const { stdout } = await promisify(execFile)('unshare', command, { maxBuffer: 1e8 })
  const kinds = Map.groupBy(JSON.parse(stdout), ({ kind, outcome }) => `${kind} ${outcome}`)
  context.diagnostic(Array.from(kinds, ([kind, all]) => `${kind}: ${all.length}`).join(', '))
  for (const kind of ['read ok', 'write ok', 'cas ok', 'cas mismatch']) assert.ok(kinds.has(kind), `no ${kind}`)
  return JSON.parse(execFileSync('go', ['run', '.'], { cwd: here, input: stdout }))
}

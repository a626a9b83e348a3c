// What `get` says about the files that it has kept.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { reportGot } from '../../src/cli/commands/got-text.ts'

async function reportOf(foreign: string[], options: { suggestsSince?: boolean }): Promise<string> {
  const lines: string[] = []
  const output = { result: async () => {}, say: (line: string) => lines.push(line) }
  await reportGot(output, { cid: '', path: '/m', size: 0, seconds: 0, sources: {}, removed: 0, foreign }, options)
  return lines.join('\n')
}

test('kept files may be those of a mirror that was not recognized, and the report names the remedy', async () => {
  assert.match(await reportOf(['/m/gone'], { suggestsSince: true }), /no record.*\n {2}\/m\/gone\n.*--since OLD/)
  assert.doesNotMatch(await reportOf(['/m/gone'], {}), /--since/)
  assert.equal(await reportOf([], { suggestsSince: true }), '')
})

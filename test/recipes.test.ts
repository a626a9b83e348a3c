// The recipes in the architecture page are diffs, which must keep up with the source that they change.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { readTracked } from './tidy/source.ts'

const page = 'docs/internals/architecture.md'
const root = join(import.meta.dirname, '..')

test('the diffs of the recipes apply to the source', async () => {
  const text = await readTracked(page)
  const diffs = Array.from(text.matchAll(/^```diff\r?\n([\s\S]*?)^```/gm), ([, diff]) => diff)
  assert.ok(diffs.length >= 2, `${page} should have recipes for a setting and a metric`)

  for (const diff of diffs) {
    const { status, stderr } = spawnSync('git', ['apply', '--check'], { cwd: root, input: diff, encoding: 'utf8' })
    assert.equal(status, 0, `update the recipe in ${page}, and check its types with the diff applied:\n${stderr}`)
  }
})

// Paths that are dragged into the questions of `potluck setup`.
import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { test } from 'node:test'
import { pathOf } from '../../src/cli/commands/setup-questions.ts'

const skip = process.platform === 'win32' && 'a backslash separates directories'

test('quotes and escapes are removed, unless the path exists with them', { skip }, () => {
  for (const text of ["/Anna\\'s\\ \\(1\\)", "'/Anna'\\''s (1)'", `"/Anna's (1)"`, "/Anna's (1)"])
    assert.equal(pathOf(text), "/Anna's (1)")
  using literal = mkdtempDisposableSync(`${tmpdir()}/back\\slash`)
  assert.equal(pathOf(literal.path), literal.path)
})

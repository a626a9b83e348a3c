// The generated reference pages match the declarations of commands and settings.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { program } from '../../src/cli/main.ts'
import { referencePages } from '../../tools/reference.ts'

const pages = referencePages()

for (const [path, text] of Object.entries(pages))
  test(`${path} is current`, async () => {
    const stored = await readFile(new URL(`../../${path}`, import.meta.url), 'utf8')
    assert.ok(stored === text, `${path} is stale; run 'npm run reference'`)
  })

test('every command has one section, with all its flags', () => {
  const sections = pages['docs/reference/commands.md'].split('\n### ')
  const check = (command, path) => {
    for (const child of command.commands) check(child, `${path} ${child.name()}`.trim())
    if (command.commands.length > 0 && command.registeredArguments.length === 0) return
    const heading = new RegExp(`^${path}( [A-Z[].*)?\\n`)
    const found = sections.filter((section) => heading.test(section))
    assert.equal(found.length, 1, path)
    for (const { long, short } of command.options) assert.ok(found[0].includes(long ?? short), `${path} ${long}`)
  }
  check(program(), '')
})

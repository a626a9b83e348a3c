// Checks the architecture and style rules on the whole tree. test/tidy has the checks, and tests that each can fail. A
// finding says how to fix it. An exception needs a reason, and must be removed once it is unnecessary.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import lock from '../package-lock.json' with { type: 'json' }
import { suggestedCommands } from './tidy/commands.ts'
import { discardedErrors } from './tidy/handlers.ts'
import * as layers from './tidy/layers.ts'
import { platformReads } from './tidy/platform.ts'
import * as promises from './tidy/promises.ts'
import { type Finding, readSources, readTracked, trackedPaths } from './tidy/source.ts'
import * as style from './tidy/style.ts'

const tooLong: style.Reasons = {}

const ownTime: style.Reasons = {
  'src/content/files/system/disk-events.ts':
    'it counts the events of one turn of the event loop, and waits for no time',
  'src/network/p2p/libp2p/read-gathering.ts': 'it waits for the end of a turn of real sockets, and for no time',
  'src/interfaces/http/admission.ts': 'it counts the turns in which real sockets are accepted, and waits for no time',
  'src/peer/thumbnails/decoder-process.js': 'a separate process that cannot load TypeScript, and so no clock',
  'src/interfaces/page/clock.js': 'the clock of the browser, where there is none of base',
  'src/lab/sim/clock.ts':
    'between two events of simulated time the event loop takes one real turn, in which promises settle',
}

const paths = await trackedPaths()
const sources = await readSources(paths)
const manifest = await readTracked('package.json')

function check(name: string, findings: () => Finding[]): void {
  test(name, () => {
    const found = findings()
    assert.equal(found.length, 0, `\n  ${found.join('\n  ')}\n`)
  })
}

test('the tree was read', () => {
  assert.ok(sources.length > 50)
})

check('components import only from the lower layers that they are allowed', () => layers.importDirection(sources))
check('other components import only the entrance of pins', () => layers.internals(sources))
check('a machine asks the table of rights what it may do', () => layers.ownRole(sources))
check('roots are released only through the gate', () => layers.releases(sources))
check('components import only their allowed packages', () => layers.allowedPackages(sources))
check('package.json lists what is imported, and only that', () => layers.dependencies(sources, JSON.parse(manifest)))
check('every package of libp2p is pinned', () => layers.pinnedLibp2p(JSON.parse(manifest), lock))
check('no import cycles', () => layers.cycles(sources))
check('no barrels', () => layers.barrels(sources))
check('no dead exports', () => layers.deadExports(sources))
check('no dead files', () => layers.deadFiles(sources, manifest))
check('files open with prose', () => style.openings(sources))
check('files have names that say something', () => style.fileNames(paths))
check('no two classes share a name', () => style.duplicateClasses(sources))
check('files and functions are short', () => style.lengths(sources, tooLong))
check('time and randomness come from ports', () => style.ports(sources, ownTime))
check('one module knows the operating system', () => platformReads(sources))
check('suggested commands come from src/advice', () => suggestedCommands(sources))
check('nothing is silenced without a reason', () => style.silenced(sources))
check('no error is discarded without a reason', () => discardedErrors(sources))
check('only erasable TypeScript syntax and named exports are used', () => style.plainSyntax(sources))
check('options are read', () => promises.unreadOptions(sources))
check('limits are used', () => promises.unusedLimits(sources))
check('error codes are thrown and explained', () => promises.errorCodes(sources))

const documents = paths.filter((path) => /^[^/]+\.md$|^docs\/.*\.md$/.test(path) && path !== 'CHANGELOG.md')

test('documents name files that are there', async () => {
  const found = await Promise.all(
    documents.map(async (path) => promises.missingPaths({ path, text: await readTracked(path) }, paths)),
  )
  assert.deepEqual(found.flat(), [])
})

test('documents name commands that exist', async () => {
  const texts = await Promise.all(documents.map(readTracked))
  const found = promises.readmeCommands(texts.join('\n'), sources)
  assert.equal(found.length, 0, `\n  ${found.join('\n  ')}\n`)
})

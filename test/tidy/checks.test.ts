// Runs each check of tidy.test.ts on invalid and valid sources, to prove that it can fail.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { suggestedCommands } from './commands.ts'
import { discardedErrors } from './handlers.ts'
import * as layers from './layers.ts'
import * as promises from './promises.ts'
import { type Finding, parse, type Source } from './source.ts'
import * as style from './style.ts'

const files = (texts: Record<string, string>): Source[] =>
  Object.entries(texts).map(([path, text]) => parse(path, text))

function finds(found: Finding[], ...expected: RegExp[]): void {
  assert.equal(found.length, expected.length, found.join('\n'))
  for (const [index, pattern] of expected.entries()) assert.match(found[index]!, pattern)
}

test('handlers: an error that is discarded without a reason is found', () => {
  const wrong = [
    'work().catch(() => {})',
    'const a = await work().catch((_error) => undefined)',
    'work().then(use, async function () {})',
    'work()?.catch(() => void 0)',
    'work().catch(() => null)',
    'work().catch(ignore)',
    'await work().catch(() => signal?.throwIfAborted())',
    'try { work() } catch {}',
    '// About another line.\nfirst()\nwork().catch(() => {})',
  ]
  for (const text of wrong) finds(discardedErrors(files({ 'src/base/a.ts': text })), /a\.ts:\d: an error is discarded/)

  const right = [
    "work().catch(logged(log, 'work'))",
    'work().then(() => {})',
    '// The reason.\nwork()\n  .catch(() => {})',
    'try { work() } catch {\n  // The reason.\n}',
  ]
  for (const text of right) finds(discardedErrors(files({ 'src/base/a.ts': text })))
})

test('layers: imports from a higher layer, the same layer or outside src are found, including types', () => {
  const wrong = {
    'src/store/a.ts': "import type { Dht } from '../p2p/dht.ts'\nimport { x } from '../node/x.ts'",
    'src/base/b.ts': "import { y } from '../core/y.ts'",
    'src/core/c.ts': "export { z } from '../../test/z.ts'",
    'src/http/d.ts': "const s = await import('../store/open.ts')",
    'src/attic/e.ts': '',
  }
  finds(
    layers.importDirection(files(wrong)),
    /src\/store\/a\.ts:1: store may not import src\/p2p\/dht\.ts/,
    /src\/store\/a\.ts:2: .*src\/node\/x\.ts/,
    /src\/base\/b\.ts:1/,
    /src\/core\/c\.ts:1/,
    /src\/http\/d\.ts:1/,
    /'attic' has no layer/,
  )
  const right = {
    'src/store/a.ts': "import '../base/b.ts'\nimport type { P } from '../core/ports.ts'\nimport './x.ts'",
    'src/pins/a.ts': "import '../placement/ring.ts'",
    'src/cli/a.ts': "import '../bench/x.ts'\nimport '../store/x.ts'",
    'src/index.ts': "export { createPeer } from './node/open.ts'",
    'test/anything.test.ts': "import '../src/store/open.ts'\nimport '../src/p2p/host.ts'",
  }
  finds(layers.importDirection(files(right)))
})

test('layers: the floors of src/peer are layers too', () => {
  const upward = {
    'src/peer/ground/a.ts': "import '../sharing/links/a.ts'",
    'src/peer/sharing/links/a.ts': "import '../../operations/a.ts'",
    'src/peer/kits/a.ts': "import '../public/ipns/a.ts'",
    'src/peer/operations/a.ts': "import '../ground/a.ts'",
  }
  finds(layers.importDirection(files(upward)), /ground may not/, /sharing may not/, /kits may not/)
})

test('layers: the rule also applies to members, placement and sim', () => {
  const across = {
    'src/members/a.ts': "import '../records/b.ts'",
    'src/placement/a.ts': "import '../store/b.ts'",
    'src/sim/a.ts': "import '../http/b.ts'",
  }
  assert.equal(layers.importDirection(files(across)).length, 3)
})

test('internals: an import of the groups from outside of pins is found, types too', () => {
  const text =
    "import type { LiveSet } from '../../content/pins/groups/live-set.ts'\nimport '../../content/pins/pool.ts'"
  const sources = files({
    'src/folders/open/a.ts': text,
    'src/content/pins/a.ts': text,
    'src/lab/sim/a.ts': text,
    'test/a.ts': text,
  })
  finds(layers.internals(sources), /src\/folders\/open\/a\.ts:1: src\/content\/pins\/groups\/live-set\.ts/)
})

test('internals: only the lab may import a file of pins that is not part of the entrance', () => {
  const text = "import '../../content/pins/pins.ts'\nimport '../../content/pins/messages.ts'"
  const sources = files({ 'src/peer/node/a.ts': text, 'src/lab/bench/a.ts': text })
  finds(layers.internals(sources), /src\/peer\/node\/a\.ts:2: src\/content\/pins\/messages\.ts/)
})

test('own role: a check that bypasses the table of rights is found', () => {
  const text = "may(rights, self, 'invite')\nrights.roleOf(this.deps.self) !== 'admin'"
  finds(layers.ownRole(files({ 'src/folders/a.ts': text, 'test/a.ts': text })), /src\/folders\/a\.ts:2/)
})

test('releases: a root that is removed past the gate is found', () => {
  const text = 'void this.#catalog.pins.remove(key)'
  finds(
    layers.releases(files({ 'src/store/a.ts': text, 'src/content/store/gc-roots.ts': text })),
    /src\/store\/a\.ts:1/,
  )
})

test('allowed packages: a package that its component may not import is found', () => {
  const wrong = {
    'src/routing/a.ts': "import { Libp2p } from 'libp2p'",
    'src/exchange/a.ts': "import type { Stream } from '@libp2p/interface'",
    'src/core/a.ts': "import { readFile } from 'node:fs/promises'",
    'src/p2p/a.ts': "import { open } from 'lmdb'",
    'src/base/a.ts': "import { CID } from 'multiformats/cid'",
  }
  assert.equal(layers.allowedPackages(files(wrong)).length, 5)
  const right = {
    'src/p2p/a.ts': "import { noise } from '@libp2p/noise'\nimport { CID } from 'multiformats/cid'",
    'src/store/a.ts': "import { open } from 'lmdb'\nimport { open as o } from 'node:fs/promises'",
    'src/cli/a.js': 'await import(path)',
  }
  finds(layers.allowedPackages(files(right)))
})

test('dependencies: missing and unused packages are found', () => {
  const sources = files({
    'src/p2p/a.ts': "import 'a'\nimport '@b/c/deep'\nimport 'fs'\nimport 'node:net'",
    'test/a.ts': "import 'only-tests'",
  })
  finds(
    layers.dependencies(sources, { dependencies: { a: '1', d: '1' } }),
    /'@b\/c' is not among/,
    /write 'node:fs'/,
    /nothing in src imports 'd'/,
  )
  finds(layers.dependencies(files({ 'src/p2p/a.ts': "import 'a/x'" }), { dependencies: { a: '1' } }))
})

test('libp2p: a package that users would get in another version is found', () => {
  const packages = {
    'node_modules/libp2p': { version: '3.0.0' },
    'node_modules/@libp2p/a': { version: '1.0.0' },
    'node_modules/@libp2p/b': { version: '1.0.0' },
    'node_modules/@libp2p/c': { version: '1.0.0', dev: true },
    'node_modules/other': { version: '1.0.0' },
  }
  const dependencies = { libp2p: '3.0.0', '@libp2p/a': '^1.0.0' }
  finds(layers.pinnedLibp2p({ dependencies }, { packages }), /'@libp2p\/a' to 1.0.0/, /'@libp2p\/b'/)
})

test('cycles: an import cycle is found, including types', () => {
  const ring = {
    'src/core/a.ts': "import './b.ts'",
    'src/core/b.ts': "import type { C } from './c.ts'",
    'src/core/c.ts': "import './a.ts'",
  }
  finds(layers.cycles(files(ring)), /a\.ts -> src\/core\/b\.ts -> src\/core\/c\.ts -> src\/core\/a\.ts/)
  finds(layers.cycles(files({ ...ring, 'src/core/c.ts': '' })))
})

test('barrels: only src/index.ts may re-export', () => {
  const wrong = { 'src/core/a.ts': "export * from './b.ts'", 'src/p2p/index.ts': '' }
  finds(layers.barrels(files(wrong)), /core\/a\.ts:1/, /p2p\/index\.ts/)
  finds(
    layers.barrels(files({ 'src/index.ts': "export { a } from './core/a.ts'", 'src/core/a.ts': 'export const a = 1' })),
  )
})

test('dead exports: an export that is never imported is found', () => {
  const wrong = {
    'src/core/a.ts': 'export const used = 1\nexport function unused() {}\nexport class Alone {}\nexport type Lone = 1',
    'src/core/b.ts': "import { used } from './a.ts'\nimport * as c from './c.ts'\nc.taken()",
    'src/core/c.ts': 'export const taken = 1, left = 2',
  }
  finds(layers.deadExports(files(wrong)), /'unused'/, /'Alone'/, /'Lone'/, /c\.ts:1: nobody imports 'left'/)
  const right = {
    'src/core/a.ts':
      'export interface Shape { side: Side }\nexport type Side = 1\nexport const a = (shape: Shape) => shape',
    'src/core/b.ts': 'export const lazy = 1\nexport type T = 1',
    'src/core/c.ts': 'export const started = 1',
    'src/index.ts': "export { a } from './core/a.ts'\nexport const forAll = 1",
    'test/b.test.ts':
      "const { lazy } = await import('../src/core/b.ts')\nimport type * as B from '../src/core/b.ts'\nlet t: B.T",
    'src/cli/launch.js': 'const { started: run } = await import(path)',
  }
  finds(layers.deadExports(files(right)))
})

test('dead files: a file that is never imported or started is found', () => {
  const texts = {
    'src/core/lone.ts': '',
    'src/bench/role.ts': '',
    'src/bench/a.ts': "fork(new URL('./role.js', import.meta.url))",
    'src/cli/launch.js': "import '../bench/a.ts'",
    'src/index.ts': '',
  }
  finds(layers.deadFiles(files(texts), '{ "bin": "src/cli/launch.js" }'), /src\/core\/lone\.ts/)
})

test('openings: a file without prose at its beginning is found', () => {
  const wrong = {
    'src/core/a.ts': 'export const a = 1\n// A sentence too late. And another one.',
    'src/core/b.ts': '// Too short.\nexport const b = 1',
    'src/core/c.ts': "// One.\n\n/** About the constant. And more of that. */\nexport const c = 'late'",
    'test/d.ts': 'export const d = 1',
  }
  assert.equal(style.openings(files(wrong)).length, 4)
  const right = {
    'src/core/a.ts': '// What it is. What it is not.\nexport const a = 1',
    'src/core/b.js': `#!/usr/bin/env node\n// ${'What it is and why, in a single sentence that goes on for a while '.repeat(2)}\n// and on.`,
    'test/c.ts': '// What is tested.\n',
  }
  finds(style.openings(files(right)))
})

test('names: vague words and names that are not kebab-case are found', () => {
  finds(style.fileNames(['src/core/string-utils.ts']), /'utils' says nothing/)
  finds(style.fileNames(['src/helpers/a.ts']), /'helpers' says nothing/)
  finds(style.fileNames(['src/core/BlockStore.ts']), /kebab-case/)
  finds(style.fileNames(['test/core/block_store.test.ts']), /kebab-case/)
  finds(style.fileNames(['src/core/dht-key.ts', 'test/core/block.test.ts', 'README.md', 'test/data/A_b.bin']))
})

test('classes: a name that two classes of src share is found, exported or not', () => {
  const wrong = {
    'src/core/a.ts': 'export class Journal {}',
    'src/folders/b.ts': 'class Other {}\nclass Journal {}',
    'src/folders/c.js': 'const make = () => class Other {}',
  }
  finds(
    style.duplicateClasses(files(wrong)),
    /b\.ts:2: class 'Journal' .* src\/core\/a\.ts:1/,
    /c\.js:1: class 'Other'/,
  )
  const right = {
    'src/core/a.ts': 'export class Journal {}\nuse(class {})',
    'src/folders/b.ts': 'interface Journal {}\nuse(class {})',
    'test/c.ts': 'class Journal {}',
  }
  finds(style.duplicateClasses(files(right)))
})

test('lengths: long files and functions are found, and exceptions that are not needed', () => {
  const long = 'x()\n'.repeat(80)
  const sources = files({
    'src/core/a.ts': `const f = () => {\n${long}}\nclass C { m() {\n${long}} }\nfunction g() {}`,
    'src/core/b.ts': 'x()\n'.repeat(1_001),
    'test/c.ts': 'x()\n'.repeat(2_000),
  })
  finds(style.lengths(sources, {}), /a\.ts: f: 82 lines/, /a\.ts: m: 82 lines/, /b\.ts: 1001 lines/)
  const reasons = { 'src/core/b.ts': 'a table', 'src/core/a.ts: f': 'one switch', 'src/core/a.ts: m': 'the same' }
  finds(style.lengths(sources, reasons))
  finds(style.lengths(files({ 'src/core/b.ts': '' }), { 'src/core/b.ts': 'a table' }), /remove its exception/)
})

test('lengths: blank lines and comments do not count towards a function', () => {
  const step = '// Why: é😀\n/* and\nhow */\nx() // beside code\n\n'
  const withSteps = (count) => files({ 'src/core/a.ts': `function f() {\n${step.repeat(count)}}` })

  finds(style.lengths(withSteps(68), {}))
  finds(style.lengths(withSteps(69), {}), /a\.ts: f: 71 lines/)
})

test('ports: direct use of clocks, timers or randomness outside base is found', () => {
  const ways = 'Date.now(); new Date(); Math.random(); performance.now(); setTimeout(f, 1); setInterval(f, 1)'
  const sources = files({
    'src/p2p/a.ts': `${ways}; AbortSignal.timeout(5)`,
    'src/base/clock.ts': ways,
    'test/a.ts': ways,
  })
  assert.equal(style.ports(sources, {}).length, 7)
  finds(style.ports(sources, { 'src/p2p/a.ts': 'a reason' }))
  finds(
    style.ports(files({ 'src/p2p/a.ts': 'new Date(5); clock.timer(1, f)' }), { 'src/p2p/a.ts': 'old' }),
    /no exception/,
  )
})

test('silenced: `any` and suppression comments without a reason are found', () => {
  const wrong = `let a: any
// @ts-ignore because I say so, at length
// @ts-expect-error
// biome-ignore lint/style/x: no
/* eslint-disable */`
  assert.equal(style.silenced(files({ 'src/core/a.ts': wrong })).length, 5)
  const right = `// Any word may stand in prose.
// @ts-expect-error: the types of the package forget that this may be undefined
// biome-ignore lint/style/x: the name comes from the specification`
  finds(style.silenced(files({ 'test/a.ts': right })))
})

test('plain syntax: non-erasable syntax and default exports are found', () => {
  const wrong =
    'enum E { A }\nnamespace N { export const a = 1 }\nclass C { constructor(private a: string) {} }\nexport default 1'
  assert.equal(style.plainSyntax(files({ 'src/core/a.ts': wrong })).length, 4)
  finds(style.plainSyntax(files({ 'src/core/a.ts': 'declare const a: unique symbol\nexport const b = 1' })))
})

test('options: an unread option is found', () => {
  const declared =
    'export interface AddOptions { read?: 1; taken?: 1; dead?: 1; only?: 1 }\ntype HostConfig = { gone: 1 }'
  const reading = 'const f = (o) => o.read; const g = ({ taken }) => taken; call({ dead: 1 }); o.only = 1'
  finds(
    promises.unreadOptions(files({ 'src/node/a.ts': declared, 'src/node/b.ts': reading, 'test/c.ts': 'o.dead' })),
    /'dead' of AddOptions/,
    /'only' of AddOptions/,
    /'gone' of HostConfig/,
  )
})

test('limits: an unused limit is found', () => {
  const declared = {
    'src/core/limits.ts': 'export const limits = { used: 1, dead: 2 } as const',
    'src/core/times.ts': 'export const times = { used: 1 } as const',
  }
  finds(
    promises.unusedLimits(files({ ...declared, 'src/p2p/a.ts': 'f(limits.used)', 'test/a.ts': 'limits.dead' })),
    /limits\.dead/,
    /times\.used/,
  )
  finds(promises.unusedLimits([]), /limits\.ts: is missing/, /times\.ts: is missing/)
})

test('limits: an unused limit of a component is found, however the others are read', () => {
  const sources = files({
    'src/core/limits.ts': '',
    'src/core/times.ts': '',
    'src/cli/limits.ts': 'export const aLimits = { a: 1, b: 2, c: 3, dead: 4 }\nexport const aTimes = { d: 1 }',
    'src/cli/a.ts': "import { aLimits } from './limits.ts'\nf(aLimits.a, aTimes[key], other.dead)",
    'src/cli/b.ts': 'const { b } = aLimits',
    'src/cli/commands/c.ts': "import { aLimits as own } from '../limits.ts'\nf(own.c)",
  })
  finds(promises.unusedLimits(sources), /aLimits\.dead/)
})

test('error codes: a code that is never thrown, or has no exit code, is found', () => {
  const declared = "export type NetErrorCode = 'DIAL_FAILED' | 'NEVER'"
  const thrown = "throw new NetError('DIAL_FAILED', 'why'); if (code === 'NEVER') ok()"
  const table = 'const meanings = { NEVER: [1, 500] }'
  const sources = { 'src/p2p/errors.ts': declared, 'src/p2p/a.ts': thrown }
  finds(
    promises.errorCodes(files({ ...sources, 'src/peer/home/errors.ts': table })),
    /no exit code and HTTP status for DIAL_FAILED/,
    /nothing throws NEVER/,
  )
  finds(promises.errorCodes(files(sources)), /src\/peer\/home\/errors\.ts: is missing/)
})

test('a command in a string of the lower components is found, unlike prose, comments and hash domains', () => {
  const sources = files({
    'src/cli/a.ts': "root.command('gc'); root.command('invite')",
    'src/advice/commands.ts': "const a = 'potluck gc'",
    'src/core/a.ts': "const a = 'potluck invite'",
    'src/content/store/a.ts': 'const a = `run potluck gc now`',
    'src/folders/a.ts': `const a = "run 'potluck " + name`,
    'src/folders/b.ts': "// See 'potluck gc'.\nconst a = 'potluck needs more memory'",
    'src/network/p2p/secrets/invite.ts': "hash('potluck invite')\nconst a = 'potluck invite --hub'",
  })
  finds(suggestedCommands(sources), /core\/a\.ts:1/, /store\/a\.ts:1/, /folders\/a\.ts:1/, /invite\.ts:2/)
})

test('commands in messages are found in every layer, and those in help are allowed', () => {
  const sources = files({
    'src/cli/a.ts': "define(root, { name: 'gc', examples: ['potluck gc'],\naction: () => say('run potluck gc') })",
    'src/advice/a.ts': "const a = 'potluck gc'",
    'src/peer/a.ts': "const a = { summary: 'potluck --home DIR gc' }",
    'src/interfaces/s3/a.ts': `const a = \`\${commands.gc()}\n\${commands.gc}\``,
  })
  finds(suggestedCommands(sources), /cli\/a\.ts:2/, /advice\/a\.ts:1/, /peer\/a\.ts:1/, /s3\/a\.ts:2: call/)
})

test('an error whose template would drop its suggestion is found', () => {
  const thrown = (tag) => `throw new NodeError('X', ${tag}\`run \${commands.gc()}\`)`
  const sources = files({ 'src/peer/a.ts': `${thrown('advise')}\n${thrown('')}`, 'src/cli/a.ts': thrown('') })
  finds(suggestedCommands(sources), /peer\/a\.ts:2: tag/)
})

test('flags in messages are found outside the command line', () => {
  const sources = files({
    'src/peer/a.ts': "const a = 'use --force'\nconst b = `give it with -o`\nconst c = ['--force', 'color: var(--ink)']",
    'src/cli/a.ts': "const a = 'use --force'",
  })
  finds(suggestedCommands(sources), /peer\/a\.ts:1: .* flag/, /peer\/a\.ts:2: .* flag/)
})

test('README: commands that do not exist are found', () => {
  const program = "define(parent, { name: 'start' }); root.command('pin <what>')"
  const sources = files({ 'src/cli/a.ts': program })
  const readme =
    'Run `potluck start`, then `potluck --json pin add`.\n\n```\n$ npx potluck fly\npotluck makes sense\n```\npotluck sings'
  finds(promises.readmeCommands(readme, sources), /potluck fly/, /potluck makes/)
  finds(promises.readmeCommands('`potluck start`', []), /declares no command/)
})

test('files that a document names must be there', () => {
  const text = 'see `src/core/a.ts`, [this](docs/b.md), `test/x/*.test.ts`, src/core/ and (src/gone/c.ts).'
  const paths = ['src/core/a.ts', 'test/x/y.test.ts']
  finds(promises.missingPaths({ path: 'README.md', text }, paths), /no docs\/b\.md/, /no src\/gone\/c\.ts/)
})

test('a file that does not parse is an error, not a pass', () => {
  assert.throws(() => parse('src/core/a.ts', 'const ='), /src\/core\/a\.ts does not parse/)
})

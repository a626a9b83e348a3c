// When another machine moves directories, a synchronized directory and a mount leave their ignored files at the same paths.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { databaseOf } from '../../../src/folders/disk/sqlite/journals.ts'
import { pair } from '../../folders/disk/pair.ts'
import { MapWorld } from './map-world.ts'

type Texts = Record<string, string>

interface Change {
  moves: Texts
  /** Directories that are made at vacated paths. */
  made?: string[]
}

interface Situation {
  rules: string
  /** The paths of the ignored files. Each file contains its first path. */
  ignored: string[]
  inUse?: string[]
  /** A version of the rules that arrives before the changes. */
  updatedRules?: string
  /** They arrive together. */
  changes: Change[]
}

const skip = process.platform === 'win32' && 'Windows has no mounts'
const secret = (path: string): string => `secret ${path}`
const textsOf = (paths: string[]): Texts => Object.fromEntries(paths.map((path) => [path, secret(path)]))
const secretsIn = (tree: Texts): Texts =>
  Object.fromEntries(Object.entries(tree).filter(([, text]) => text.startsWith('secret')))

async function inDirectory(t, { rules, ignored, inUse = [], updatedRules, changes }: Situation): Promise<Texts> {
  const shared = { '.potluckignore': rules, 'a/one': '1', 'b/two': '2', 'c/three': '3' }
  const { anna, ben, files, rest, sync } = await pair(t, shared)

  for (const path of ignored) ben.save(path, secret(path))
  for (const path of inUse) files.openFiles.add(`/ben/${path}`)
  // A shared file in use prevents the rename of a whole directory, which needs no plan.
  for (const path of ['a/one', 'b/two', 'c/three']) files.openFiles.add(`/ben/${path}`)
  if (updatedRules) anna.save('.potluckignore', updatedRules)
  await sync()

  for (const { moves, made = [] } of changes) {
    for (const from of Object.keys(moves)) anna.rename(from, `moving-${from}`)
    for (const [from, to] of Object.entries(moves)) anna.rename(`moving-${from}`, to)
    for (const path of made) anna.save(`${path}/fresh`, 'fresh')
    await rest()
  }
  await sync()

  for (const path of ['a/one', 'b/two', 'c/three']) files.openFiles.delete(`/ben/${path}`)
  await sync()

  assert.deepEqual(secretsIn(anna.tree), {})
  for (const member of [anna, ben]) await member.stop()
  return secretsIn(ben.tree)
}

async function inMount(t, { rules, ignored, inUse = [], updatedRules, changes }: Situation): Promise<Texts> {
  using world = await new MapWorld(t).fill(rules, textsOf(ignored))

  for (const path of inUse) await world.fs.names.open(path, {})
  if (updatedRules) world.rules = [updatedRules]
  await world.settle()

  for (const { moves, made } of changes) await world.move(moves, made)
  await world.settle()

  assert.equal(world.storedFiles, 0)
  return world.localFiles
}

const swap = { moves: { a: 'b', b: 'a' } }
const rename = { moves: { a: 'o' } }
const reuse = { ...rename, made: ['a'] }

test('both keep every ignored file, share none, and move the same ones', { skip }, async (t) => {
  const paths = ['a/key', 'b/key', 'c/key', 'a/db', 'a/db-wal', 'b/db', 'b/db-journal']
  const chain = { moves: { a: 'b', b: 'o' } }
  const situations = fc.record({
    // A journal without its database can leave, and only a mount then tries again to move another database there.
    ignored: fc
      .subarray(paths, { minLength: 2 })
      .filter((chosen) => chosen.every((path) => chosen.includes(databaseOf(path) ?? path))),
    inUse: fc.subarray(paths, { maxLength: 1 }),
    rules: fc.constantFrom('key\ndb*', '/[abc]/key\n/[abc]/db*', '/[abco]/key\n/[abc]/db\n/*/db-*'),
    change: fc.constantFrom<Change>(rename, reuse, swap, chain),
  })

  const agree = fc.property(situations, async ({ ignored, inUse, rules, change }) => {
    const situation = { rules, ignored, inUse: inUse.filter((path) => ignored.includes(path)), changes: [change] }
    const onDisk = await inDirectory(t, situation)

    assert.deepEqual(Object.values(onDisk).sort(), ignored.map(secret).sort())
    assert.deepEqual(await inMount(t, situation), onDisk)
  })
  await fc.assert(agree, { numRuns: 25 })
})

/** `moved` has the new path of each file that must move. */
function both(name: string, situation: Situation, moved: Texts): void {
  const expected = Object.fromEntries(situation.ignored.map((path) => [moved[path] ?? path, secret(path)]))

  for (const [place, run] of Object.entries({ directory: inDirectory, mount: inMount }))
    test(`${name} (${place})`, { skip }, async (t) => assert.deepEqual(await run(t, situation), expected))
}

for (const [way, change] of Object.entries({ rename, reuse })) {
  both(
    `a database and its journal stay together after a ${way}`,
    { rules: 'db*\nkey', ignored: ['a/db', 'a/db-wal', 'a/key'], changes: [change] },
    { 'a/key': 'o/key' },
  )
  both(
    `a file that is only named like a journal follows a ${way}`,
    { rules: 'travel*', ignored: ['a/travel-journal'], changes: [change] },
    { 'a/travel-journal': 'o/travel-journal' },
  )
  both(
    `a database stays after a ${way} if its journal would be shared`,
    { rules: 'db\n/a/db-wal', ignored: ['a/db', 'a/db-wal'], changes: [change] },
    {},
  )
}

both(
  'a database does not move beside the journal of another',
  { rules: 'db*', ignored: ['a/db', 'b/db-wal'], changes: [swap] },
  {},
)

both(
  'a file does not move to a path that is ignored only for another move',
  { rules: '/a/key\n/b/key', updatedRules: '/a/key\n/x/key', ignored: ['a/key', 'b/key'], changes: [swap] },
  {},
)

both(
  'a file follows its own directory if the replacement was moved too',
  { rules: 'key', ignored: ['a/key'], changes: [reuse, { moves: { a: 'p' } }] },
  { 'a/key': 'o/key' },
)

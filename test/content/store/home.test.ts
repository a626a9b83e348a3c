// A home directory that is deleted, moved, replaced or overwritten while in use, or that loses block files. No write is
// acknowledged that a restart would not find, another home's files are never touched, and files that were only hidden
// count again when they return.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { copyFileSync } from 'node:fs'
import { cp, mkdir, readdir, rename, rm, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { lineLog } from '../../../src/base/log.ts'
import { type StepResult, whileActive } from '../../../src/base/worker.ts'
import { storeLimits, storeTimes } from '../../../src/content/store/limits.ts'
import { MissingFiles } from '../../../src/content/store/missing.ts'
import { openStore, type Store } from '../../../src/content/store/open.ts'
import { limits } from '../../../src/core/limits.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { deps, putAll, raw, withFolder } from './stores.ts'

const large = () => raw(randomBytes(limits.inlineBytesMax + 1))

async function withHome(work: (store: Store, home: string) => Promise<void>): Promise<void> {
  await withFolder(async (folder) => {
    const home = join(folder, 'home')
    await using store = await openStore(deps, { directory: home })
    await work(store, home)
  })
}

const troubles: [what: string, make: (home: string) => Promise<unknown>][] = [
  ['deleted', (home) => rm(home, { recursive: true })],
  ['moved away', (home) => rename(home, `${home}.moved`)],
  [
    'replaced by a copy',
    async (home) => {
      await rename(home, `${home}.moved`)
      await cp(`${home}.moved`, home, { recursive: true })
    },
  ],
]

for (const [what, trouble] of troubles)
  test(`nothing is acknowledged in a home that was ${what}`, () =>
    withHome(async (store, home) => {
      const block = large()
      await putAll(store, [block])
      const table = store.table('records')
      await table.write([{ put: 'a', value: Uint8Array.of(1) }])
      await trouble(home)
      const before = await readdir(join(home, '..'))
      const gone = { code: 'HOME_GONE', message: /home was deleted, moved or replaced/ }
      await assert.rejects(table.write([{ put: 'a', value: Uint8Array.of(2) }]), gone)
      await assert.rejects(store.pins.add(block.cid, { recursive: true }), gone)
      await assert.rejects(putAll(store, [raw('small')]), gone)
      await assert.rejects(putAll(store, [large()]), gone)
      await assert.rejects(store.gc(), gone)
      assert.equal((await store.homeGone).code, 'HOME_GONE')
      assert.deepEqual(await readdir(join(home, '..')), before, 'and no other home is made')
    }))

test('files in a home that took the place of another are not deleted', () =>
  withHome(async (store, home) => {
    const other = `${home}.other`
    const theirs = large()
    {
      await using store = await openStore(deps, { directory: other })
      await putAll(store, [theirs])
    }
    await rename(home, `${home}.moved`)
    await rename(other, home)
    await assert.rejects(store.gc(), { code: 'HOME_GONE' })
    await using again = await openStore(deps, { directory: home })
    assert.deepEqual((await again.get(theirs.cid)).bytes, theirs.bytes)
  }))

test('a catalog that was written over by an older one is noticed', () =>
  withHome(async (store, home) => {
    const [catalog, backup] = [join(home, 'catalog/data.mdb'), `${home}.backup`]
    copyFileSync(catalog, backup)
    await putAll(store, [raw('since then')])
    store.requireHome()
    // At once, lest the database read what is not there yet.
    copyFileSync(backup, catalog)
    assert.throws(() => store.requireHome(), { code: 'HOME_GONE', message: /replaced by an older one/ })
  }))

test('a store whose block files were deleted keeps working, and reports the loss', () =>
  withHome(async (store, home) => {
    const [first, second] = [large(), large()]
    await putAll(store, [first, second])
    for (const remove of [join(home, 'blocks'), ...(await shardsOf(home))]) {
      await rm(remove, { recursive: true, force: true })
      // In the same folders of `blocks` as before.
      await putAll(store, [first, second])
      for (const { cid, bytes } of [first, second]) assert.deepEqual((await store.get(cid)).bytes, bytes)
    }
    assert.deepEqual((await store.verify()).problems, [])
  }))

const shardsOf = async (home: string) =>
  (await readdir(join(home, 'blocks'))).map((shard) => join(home, 'blocks', shard))

test('the next check finds all missing files, and reports them once', () =>
  withHome(async (store, home) => {
    const blocks = Array.from({ length: storeLimits.filesCheckedMin + 50 }, large)
    await putAll(store, [...blocks, raw('in the catalog')])
    const [told, lost]: [string[], number[]] = [[], []]
    const missing = new MissingFiles({
      clock: new VirtualClock(),
      store,
      log: lineLog('warn', (line) => told.push(line)),
      onMissing: () => lost.push(missing.lost),
    })
    const rounds = async (): Promise<StepResult> => {
      for (;;) {
        const result = await missing.step(new AbortController().signal)
        if (result.next !== 'now') return result
      }
    }
    assert.deepEqual(await rounds(), whileActive(storeTimes.filesCheckMs))
    assert.deepEqual([told, lost], [[], []])
    await rm(join(home, 'blocks'), { recursive: true })
    await rounds()
    assert.deepEqual(lost, [blocks.length])
    assert.match(told.join(), new RegExp(`${blocks.length} blocks are gone`))
    assert.equal(store.stats().blocks, 1)
    await rounds()
    assert.equal(told.length, 1)
  }))

test('blocks that were only moved away count again when they are back', () =>
  withHome(async (store, home) => {
    const [pinned, other] = [large(), large()]
    await putAll(store, [pinned, other])
    await store.pins.add(pinned.cid, { recursive: true })
    await rename(join(home, 'blocks'), `${home}.blocks`)
    for (const { cid } of [pinned, other]) await assert.rejects(store.get(cid), { code: 'CORRUPT' })
    await rename(`${home}.blocks`, join(home, 'blocks'))
    await store.gc()
    assert.deepEqual((await store.get(pinned.cid)).bytes, pinned.bytes)
    assert.equal(store.has(other.cid), false)
  }))

test('blocks on an absent disk do not count as lost', () =>
  withFolder(async (folder) => {
    const [home, disk] = [join(folder, 'home'), join(folder, 'disk')]
    await mkdir(home)
    await mkdir(disk)
    await symlink(disk, join(home, 'blocks'))
    const block = large()
    {
      await using store = await openStore(deps, { directory: home })
      await putAll(store, [block])
      await rename(disk, `${disk}.away`)
      await assert.rejects(store.get(block.cid), {
        code: 'HOME_GONE',
        message: /no longer on the disk where potluck opened it/,
      })
      assert.ok(store.has(block.cid))
    }
    await rename(`${disk}.away`, disk)
    await using again = await openStore(deps, { directory: home })
    assert.deepEqual((await again.get(block.cid)).bytes, block.bytes)
  }))

// Opening a folder over existing files, with real peers: ignored files stay private, stale ones do not return, and no work is lost.
import assert from 'node:assert/strict'
import { cpSync, existsSync } from 'node:fs'
import { after, describe, test } from 'node:test'
import { clusterOf, eventually, settle, synced } from '../twins/cluster.ts'

const cluster = await clusterOf([{ name: 'Anna MacBook' }, { name: 'ben' }])
const [anna, ben] = cluster
after(() => cluster[Symbol.asyncDispose]())
const rules = '.potluckignore'
const everShared = async (name: string) => [...new Set((await anna.history(name)).map(({ path }) => path))].sort()
const put = (name: string, text: string) => anna.peer.folders.put(name, rules, new Blob([text]).stream())

const plainly = (files) =>
  Object.fromEntries(Object.entries(files).map(([path, text]) => [path.replace(/\(.*\)/, '(copy)'), text]))

async function shareWithBen(name: string, files: Parameters<typeof anna.writeAll>[1], options = {}) {
  anna.writeAll(name, files)
  await anna.peer.folders.share(anna.at(name))
  await ben.peer.folders.open(name, ben.at(name), options)
  await synced(cluster, name)
}

describe('ignore rules', { concurrency: true }, () => {
  for (const mode of ['both', 'send'])
    test(`the folder's rules apply before the first scan, and later ones too (${mode})`, async () => {
      const name = `first-${mode}`
      ben.writeAll(name, { '.env': 'secret', 'Bu\u0308ro/pay': 'secret', 'a.key': 'key', b: 'b' })
      await shareWithBen(name, { [rules]: Buffer.from('\ufeff.env\rBüro/\r*.key', 'utf16le') }, { mode })
      assert.deepEqual(await everShared(name), [rules, 'b'])
      anna.writeAll(name, { [rules]: '.env\nBüro' })
      await anna.hears(name, 'added', 'a.key')
      assert.deepEqual(await everShared(name), [rules, 'a.key', 'b'])
    })

  test('all versions of a rules file in conflict apply, and so does one with .txt added', async () => {
    const secrets = { one: '1', two: '2', three: '3' }
    ben.writeAll('both', { [rules]: 'two\n!one', [`${rules}.txt`]: 'three', ...secrets })
    await shareWithBen('both', { [rules]: 'one' })
    anna.writeAll('both', { [rules]: `${anna.readAll('both')[rules]}\nfour` })
    await ben.hears('both', 'changed', rules)
    anna.writeAll('both', { ...secrets, last: '' })
    await ben.hears('both', 'added', 'last')
    await synced(cluster, 'both')
    assert.deepEqual(
      (await everShared('both')).filter((path) => path in secrets),
      [],
    )
  })

  test('unreadable local rules pause only this machine, until they are corrected', async () => {
    await shareWithBen('rtf', { a: 'a' })
    ben.writeAll('rtf', { [rules]: '{\\rtf1 .env}', '.env': 'secret', b: 'b' })
    await eventually('it pauses', async () => /potluckignore.*rich text/.test((await ben.folder('rtf')).why ?? ''))
    assert.deepEqual(await everShared('rtf'), ['a'])
    ben.writeAll('rtf', { [rules]: '.env' })
    await anna.hears('rtf', 'added', 'b')
    assert.deepEqual(await everShared('rtf'), [rules, 'a', 'b'])
  })

  test('a correction of unreadable shared rules reaches a paused machine', async () => {
    await shareWithBen('fix', { a: 'a' })
    await put('fix', '.env\n[a')
    await eventually('it pauses', async () => /line 2/.test((await ben.folder('fix')).why ?? ''))
    ben.writeAll('fix', { '.env': 'secret', b: 'b' })
    await put('fix', '.env')
    await anna.hears('fix', 'added', 'b')
    await synced(cluster, 'fix')
    assert.deepEqual(await everShared('fix'), [rules, 'a', 'b'])
    assert.equal(ben.readAll('fix')[rules], '.env')
  })
})

describe('reopening after missed changes', { concurrency: true }, () => {
  const before = { 'old/gone': 'gone', outdated: 'v1', rescued: 'v1', mine: 'v1' }
  const missed = { outdated: 'v2', rescued: null, old: null }
  const missChanges = async (name: string) => {
    anna.writeAll(name, missed)
    await anna.peer.wait({ folder: name })
  }

  for (const name of ['closed', 'purged', 'removed'])
    test(`stale files are removed and local work stays (${name})`, async () => {
      await shareWithBen(name, before)
      await ben.peer.folders.close(name)
      await missChanges(name)
      if (name === 'purged') for (const path of Object.keys(missed)) await anna.peer.folders.purge(name, path)
      if (name === 'removed') {
        await anna.peer.folders.remove(name, { yes: true })
        await anna.peer.pinRestore(name)
        await anna.peer.folders.open(name, anna.at(name))
      }
      const work = { rescued: 'edited', mine: 'edited', made: 'new' }
      ben.writeAll(name, work)
      await ben.peer.folders.open(name, ben.at(name))
      await synced(cluster, name)
      assert.ok(!existsSync(ben.at(name, 'old')))
      for (const member of [anna, ben]) assert.deepEqual(member.readAll(name), { outdated: 'v2', ...work })
    })

  for (const mode of ['both', 'receive'] as const)
    test(`opening over a stale copy deletes and overwrites nothing (${mode})`, async () => {
      const name = `copy-${mode}`
      anna.writeAll(name, before)
      await anna.peer.folders.share(anna.at(name))
      await anna.peer.wait({ folder: name })
      cpSync(anna.at(name), ben.at(name), { recursive: true })
      await missChanges(name)
      ben.writeAll(name, { rescued: 'v3' })
      const opened = await ben.peer.folders.open(name, ben.at(name), { mode })
      await settle(cluster, { folder: name, despite: ['localChanges', 'held'] })
      const { held } = await ben.folder(name)
      assert.ok(opened.comparing || opened.held?.files === held?.files)
      const kept = { 'old/gone': 'gone', outdated: 'v2', 'outdated (copy)': 'v1', rescued: 'v3', mine: 'v1' }
      assert.deepEqual(plainly(ben.readAll(name)), kept)
      const shared = { outdated: 'v2', mine: 'v1', ...(mode === 'both' && { rescued: 'v3' }) }
      assert.deepEqual([anna.readAll(name), held?.files], [shared, mode === 'both' ? 3 : undefined])
      await ben.peer.folders.revert(name)
      await synced(cluster, name)
      assert.deepEqual([ben.readAll(name), existsSync(ben.at(name, 'old'))], [shared, false])
    })

  test('a backup of deleted files comes back with accept, or with a restore', async () => {
    await shareWithBen('backup', { a: 'a', 'd/b': 'b', c: 'c' })
    await ben.peer.folders.close('backup')
    cpSync(anna.at('backup'), ben.at('elsewhere'), { recursive: true })
    anna.writeAll('backup', { a: null, d: null })
    await anna.peer.wait({ folder: 'backup' })
    await ben.peer.folders.open('backup', ben.at('elsewhere'))
    await settle(cluster, { folder: 'backup', despite: ['held'] })
    const { state, problems } = await ben.folder('backup')
    assert.notEqual(state, 'in step')
    assert.deepEqual(problems.map(({ path }) => path).sort(), ['a', 'd', 'd/b'])
    await ben.peer.folders.accept('backup', { paths: ['d/b'] })
    await anna.peer.folders.put('backup', 'a', new Blob(['a']).stream())
    await eventually('no file is held', async () => !(await ben.folder('backup')).held)
    await settle(cluster, { folder: 'backup' })
    assert.deepEqual(anna.readAll('backup'), { a: 'a', 'd/b': 'b', c: 'c' })
  })

  for (const mode of ['both', 'send'] as const)
    test(`differing local files never take the names of current ones (${mode})`, async () => {
      const name = `differing-${mode}`
      const files = (text: string) => Object.fromEntries([...'abcdefgh'].map((path) => [path, `${text} ${path}`]))
      const current = { ...files('new'), file: 'file' }
      anna.writeAll(name, current)
      ben.writeAll(name, { ...files('old'), 'file/inside': 'inside' })
      await anna.peer.folders.share(anna.at(name))
      await anna.peer.wait({ folder: name })
      await ben.peer.folders.open(name, ben.at(name), { mode })
      await settle(cluster, { folder: name, despite: ['held', 'unwritten'] })
      assert.partialDeepStrictEqual(anna.readAll(name), current)
      const { held, conflicts } = await ben.folder(name)
      assert.deepEqual([held?.files, conflicts.length], mode === 'both' ? [2, 8] : [10, 0])
      await ben.peer.folders.accept(name)
      await settle(cluster, { folder: name })
      assert.deepEqual(anna.readAll(name), ben.readAll(name))
    })

  test('going back to an earlier version while closed is an edit', async () => {
    await shareWithBen('back', { a: 'v1', b: 'b' })
    anna.writeAll('back', { a: 'v2', b: null })
    await synced(cluster, 'back')
    assert.deepEqual(ben.readAll('back'), { a: 'v2' })
    await ben.peer.folders.close('back')
    ben.writeAll('back', { a: 'v1', b: 'b' })
    await ben.peer.folders.open('back', ben.at('back'))
    await synced(cluster, 'back')
    assert.deepEqual(anna.readAll('back'), { a: 'v1', b: 'b' })
  })
})

test('history uses the name that a machine had when it made the change', async () => {
  await shareWithBen('named', { a: 'a' })
  await anna.stop()
  anna.settings.name = 'studio'
  await anna.start()
  anna.writeAll('named', { b: 'b' })
  await anna.hears('named', 'added', 'b')
  assert.deepEqual(
    (await anna.history('named')).map(({ machine }) => machine),
    ['studio', 'Anna-MacBook'],
  )
})

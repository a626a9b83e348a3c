// Opening a folder over existing files, with real peers: ignored files stay private, stale ones do not return, and no work is lost.
import assert from 'node:assert/strict'
import { cpSync, existsSync } from 'node:fs'
import { describe, test } from 'node:test'
import { eventually, openPair } from './pair.ts'

const { anna, ben, synced } = await openPair()
const rules = '.potluckignore'
const everShared = async (name: string) => [...new Set((await anna.history(name)).map(({ path }) => path))].sort()
const put = (name: string, text: string) => anna.peer.folders.put(name, rules, new Blob([text]).stream())

async function shareWithBen(name: string, files: Parameters<typeof anna.write>[1], options = {}) {
  anna.write(name, files)
  await anna.peer.folders.share(anna.at(name))
  await ben.peer.folders.open(name, ben.at(name), options)
  await synced(name)
}

describe('ignore rules', { concurrency: true }, () => {
  for (const mode of ['both', 'send'])
    test(`the folder's rules apply before the first scan, and later ones too (${mode})`, async () => {
      const name = `first-${mode}`
      ben.write(name, { '.env': 'secret', 'Bu\u0308ro/pay': 'secret', 'a.key': 'key', b: 'b' })
      await shareWithBen(name, { [rules]: Buffer.from('\ufeff.env\rBüro/\r*.key', 'utf16le') }, { mode })
      assert.deepEqual(await everShared(name), [rules, 'b'])
      anna.write(name, { [rules]: '.env\nBüro' })
      await anna.sees(name, 'added', 'a.key')
      assert.deepEqual(await everShared(name), [rules, 'a.key', 'b'])
    })

  test('all versions of a rules file in conflict apply, and so does one with .txt added', async () => {
    const secrets = { one: '1', two: '2', three: '3' }
    ben.write('both', { [rules]: 'two\n!one', [`${rules}.txt`]: 'three', ...secrets })
    await shareWithBen('both', { [rules]: 'one' })
    anna.write('both', { [rules]: `${anna.read('both')[rules]}\nfour` })
    await ben.sees('both', 'changed', rules)
    anna.write('both', { ...secrets, last: '' })
    await ben.sees('both', 'added', 'last')
    await synced('both')
    assert.deepEqual(
      (await everShared('both')).filter((path) => path in secrets),
      [],
    )
  })

  test('unreadable local rules pause only this machine, until they are corrected', async () => {
    await shareWithBen('rtf', { a: 'a' })
    ben.write('rtf', { [rules]: '{\\rtf1 .env}', '.env': 'secret', b: 'b' })
    await eventually('it pauses', async () => /potluckignore.*rich text/.test((await ben.status('rtf')).why ?? ''))
    assert.deepEqual(await everShared('rtf'), ['a'])
    ben.write('rtf', { [rules]: '.env' })
    await anna.sees('rtf', 'added', 'b')
    assert.deepEqual(await everShared('rtf'), [rules, 'a', 'b'])
  })

  test('a correction of unreadable shared rules reaches a paused machine', async () => {
    await shareWithBen('fix', { a: 'a' })
    await put('fix', '.env\n[a')
    await eventually('it pauses', async () => /line 2/.test((await ben.status('fix')).why ?? ''))
    ben.write('fix', { '.env': 'secret', b: 'b' })
    await put('fix', '.env')
    await anna.sees('fix', 'added', 'b')
    await synced('fix')
    assert.deepEqual(await everShared('fix'), [rules, 'a', 'b'])
    assert.equal(ben.read('fix')[rules], '.env')
  })
})

describe('reopening after missed changes', { concurrency: true }, () => {
  const before = { 'old/gone': 'gone', outdated: 'v1', rescued: 'v1', mine: 'v1' }
  const missed = { outdated: 'v2', rescued: null, old: null }
  const missChanges = async (name: string) => {
    anna.write(name, missed)
    await anna.sees(name, 'changed', 'outdated')
    for (const path of ['rescued', 'old/gone']) await anna.sees(name, 'deleted', path)
  }

  for (const name of ['closed', 'purged', 'removed'])
    test(`stale files go and local work stays (${name})`, async () => {
      await shareWithBen(name, before)
      await ben.peer.folders.close(name)
      await missChanges(name)
      if (name === 'purged') for (const path of Object.keys(missed)) await anna.peer.folders.purge(name, path)
      if (name === 'removed') {
        await anna.peer.folders.remove(name)
        await anna.peer.pinRestore(name)
        await anna.peer.folders.open(name, anna.at(name))
      }
      const work = { rescued: 'edited', mine: 'edited', made: 'new' }
      ben.write(name, work)
      await ben.peer.folders.open(name, ben.at(name))
      await synced(name)
      await eventually('the deleted directory is gone', () => !existsSync(ben.at(name, 'old')))
      for (const member of [anna, ben]) assert.deepEqual(member.read(name), { outdated: 'v2', ...work })
    })

  for (const mode of ['both', 'receive'] as const)
    test(`a stale copy on a new machine is brought up to date (${mode})`, async () => {
      const name = `copy-${mode}`
      anna.write(name, before)
      await anna.peer.folders.share(anna.at(name))
      await eventually('it is scanned', async () => (await anna.status(name)).files === 4)
      cpSync(anna.at(name), ben.at(name), { recursive: true })
      await missChanges(name)
      ben.write(name, { rescued: 'v3' })
      await ben.peer.folders.open(name, ben.at(name), { mode })
      await eventually('the deleted directory is gone', () => !existsSync(ben.at(name, 'old')))
      await eventually('all is written', async () => (await ben.status(name)).behind.length === 0)
      assert.deepEqual(ben.read(name), { outdated: 'v2', rescued: 'v3', mine: 'v1' })
    })

  test('going back to an earlier version while closed is an edit', async () => {
    await shareWithBen('back', { a: 'v1', b: 'b' })
    anna.write('back', { a: 'v2', b: null })
    await ben.sees('back', 'changed', 'a')
    await eventually('b is gone', () => !existsSync(ben.at('back', 'b')))
    await synced('back')
    await ben.peer.folders.close('back')
    ben.write('back', { a: 'v1', b: 'b' })
    await ben.peer.folders.open('back', ben.at('back'))
    await synced('back')
    assert.deepEqual(anna.read('back'), { a: 'v1', b: 'b' })
  })
})

test('history uses the name that a machine had when it made the change', async () => {
  await shareWithBen('named', { a: 'a' })
  await anna.peer[Symbol.asyncDispose]()
  await anna.start('studio')
  anna.write('named', { b: 'b' })
  await anna.sees('named', 'added', 'b')
  assert.deepEqual(
    (await anna.history('named')).map(({ machine }) => machine),
    ['studio', 'Anna-MacBook'],
  )
})

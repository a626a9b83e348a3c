// Ignore patterns as people write them, and which versions of an ignore file apply.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ignoring } from '../../src/content/files/add/ignore.ts'
import { Block, codecs } from '../../src/core/block.ts'
import { rulesInForce } from '../../src/folders/ignore/in-force.ts'
import { matcherOf, parseRules } from '../../src/folders/ignore/patterns.ts'
import { folderLimits } from '../../src/folders/limits.ts'
import { Arrival } from '../../src/folders/open/arrival.ts'
import { VirtualClock } from '../twins/clock.ts'

test('patterns match what their author meant, and no more', () => {
  for (const [rules, ignored, shared] of [
    ['  .env\t', '.env', 'env'],
    ['".env" ', 'a/.env', 'a.env'],
    ['.env # [private', '.env', 'private'],
    ['./keys', 'keys/a', 'a/keys'],
    ['private\\keys\\', 'private/keys/a', 'private/a'],
    ['private\\*.pem', 'private/a.pem', 'a.pem'],
    ['*.{key,pem}', 'a.pem', 'a.txt'],
    ['\\[draft', '[draft', 'd'],
    ['a\\ ', 'a ', 'a'],
    ['*.tmp\n!keep.tmp', 'a.tmp', 'keep.tmp'],
    ['Icon[\r]', 'Icon\r', 'Icons'],
    ['Bu\u0308ro', 'Büro', 'Buro'],
    ['Büro', 'Bu\u0308ro', 'Bäro'],
  ] as const) {
    const matches = matcherOf([parseRules(Buffer.from(rules))])
    assert.deepEqual([matches(ignored), matches(shared)], [true, false], `${rules}`)
  }
})

test('malformed patterns are errors that name the line', () => {
  for (const pattern of ['secret[', '[z-a]', 'C:\\Users\\anna', '~/keys', '../keys', 'B\ufffdro'])
    assert.throws(() => parseRules(Buffer.from(`# [\n${pattern}`)), /line 2/, pattern)
})

test('unreadable rules pause the folder unless they are being replaced', () => {
  const cidOf = (text: string) => Block.of(codecs.raw, Buffer.from(text)).cid
  const decide = (local: string, synced: string, shared: string) =>
    rulesInForce({
      path: '/rules',
      local: Buffer.from(local),
      synced: cidOf(synced),
      shared: { name: 'rules', machine: 'ben', cid: cidOf(shared), content: Buffer.from(shared) },
    })
  assert.deepEqual(decide('[', '[', 'fixed'), ['fixed'])
  assert.deepEqual(decide('fixed', '[', '['), ['fixed'])
  assert.throws(() => decide('[', '[', '['), /'\/rules'/)
  assert.throws(() => decide('[', 'old', 'new'), /'\/rules'/)
  assert.throws(() => decide('old', 'old', '['), /from ben/)
})

test('the first scan waits indefinitely for an announced state, and briefly if none is announced', async () => {
  const clock = new VirtualClock()
  const arrival = new Arrival(clock, false)
  assert.equal(arrival.afterRound({ hasState: false, isExpected: false }), false)
  await clock.advance(100 * folderLimits.arrivalMs)
  assert.equal(arrival.afterRound({ hasState: false, isExpected: true }), false)
  assert.equal(arrival.afterRound({ hasState: false, isExpected: false }), true)
})

test('a requested scan waits for the state, but no longer than the first scan does', async () => {
  const clock = new VirtualClock()
  const [arriving, missing] = [new Arrival(clock, false), new Arrival(clock, false)]
  const ended = []
  void arriving.wait({}).then(() => ended.push('arriving'))
  void missing.wait({}).then(() => ended.push('missing'))
  await assert.rejects(missing.wait({ signal: AbortSignal.abort(new Error('stop')) }), /stop/)

  arriving.complete()
  await clock.advance(folderLimits.arrivalMs - 1)
  assert.deepEqual(ended, ['arriving'])
  await clock.advance(1)
  assert.deepEqual(ended, ['arriving', 'missing'])
})

test('the globs of add match hidden names and either Unicode form', () => {
  for (const [glob, path] of [
    ['*.env', '.env'],
    ['**/.env', '.app/.env'],
    ['./keys', 'keys'],
    ['Büro', 'Bu\u0308ro'],
    ['{1..3}.log', '2.log'],
  ] as const)
    assert.ok(ignoring([glob])(path, false), glob)
})

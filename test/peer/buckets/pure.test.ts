// The decisions behind buckets: keys as paths, listings, and which commits may follow each other.
import assert from 'node:assert/strict'
import test from 'node:test'
import * as fc from 'fast-check'
import { plainCid } from '../../../src/core/sealed.ts'
import { commitLimits } from '../../../src/folders/commits/limits.ts'
import { emptyRegister, mayFollow, registers, withCommit } from '../../../src/folders/commits/register.ts'
import { isShortName } from '../../../src/folders/map/names.ts'
import { keyOfPath, pathOfKey } from '../../../src/folders/objects/keys.ts'
import { mergeKeys, walkKeys } from '../../../src/folders/objects/listing.ts'

const textOf = (pieces, maxLength) => fc.array(fc.constantFrom(...pieces), { maxLength }).map((all) => all.join(''))
const odd = ['/', '/', 'a', '.', '..', '\0', '%', '%00', '25', '=s3=', '=s3+', '😀'.repeat(40), 'é'.repeat(61)]

test('every key is a path of valid names that leads back to it, and plain keys are their own paths', async () => {
  const property = fc.property(textOf(odd, 10).filter(Boolean), (key) => {
    assert.ok(pathOfKey(key).every(isShortName))
    assert.equal(keyOfPath(pathOfKey(key)), key)
  })
  await fc.assert(property, { seed: 1, numRuns: 2_000 })
  assert.deepEqual(pathOfKey('2026/100% fun.jpg'), ['2026', '100% fun.jpg'])
  assert.deepEqual(pathOfKey('../a//b/'), ['=s3=..', 'a', '=s3=', 'b', '=s3='])
})

test('a file is listed only under a key that finds it again', async () => {
  const property = fc.property(
    fc.array(textOf(odd, 3).filter(isShortName), { minLength: 1, maxLength: 3 }),
    (names) => {
      const key = keyOfPath(names)
      if (names.some((name) => /^=s3[=+]/.test(name)) && key === undefined) return
      assert.deepEqual(pathOfKey(key), names)
    },
  )
  await fc.assert(property, { seed: 1, numRuns: 2_000 })
})

const byBytes = (a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b))
const seekIn = (keys, read = () => {}) =>
  function* (first) {
    for (const key of keys.filter((key) => Buffer.from(key).compare(first) >= 0)) {
      read()
      yield { key, bytes: Buffer.from(key) }
    }
  }

test('a listing equals that of all keys, and reads one key for each line', async () => {
  const text = (maxLength) => textOf(['a', 'b', '/', '\uffff', '😀'], maxLength)
  const sorted = fc.uniqueArray(text(5).filter(Boolean), { maxLength: 40 }).map((keys) => keys.sort(byBytes))
  const query = fc.record({ prefix: text(2), delimiter: text(2), after: text(3) })
  const property = fc.property(sorted, sorted, query, (some, others, { prefix, delimiter, after }) => {
    const keys = [...new Set([...some, ...others])].sort(byBytes)
    const lineOf = (key) => {
      const at = delimiter ? key.indexOf(delimiter, prefix.length) : -1
      return at < 0 ? key : key.slice(0, at + delimiter.length)
    }
    const lines = new Set(keys.filter((key) => key.startsWith(prefix)).map(lineOf))
    const expected = [...lines].filter((line) => byBytes(line, after) > 0)
    const listed = (seek) => Array.from(walkKeys(seek, { prefix, delimiter, after }), (one) => one.key ?? one)
    let reads = 0
    assert.deepEqual(listed(seekIn(keys, () => reads++)), expected)
    assert.ok(reads <= expected.length + 2)
    assert.deepEqual(
      listed((first) => mergeKeys(seekIn(some)(first), seekIn(others)(first))),
      expected,
    )
  })
  await fc.assert(property, { seed: 1, numRuns: 1_000 })
})

test('no commit follows one of the same key that its author had not seen', async () => {
  const state = plainCid(new Uint8Array(32))
  let merged = 0
  const steps = (writers) =>
    fc.array(
      fc.record({ by: fc.nat(writers - 1), keys: fc.subarray([...'abcdefgh'], { maxLength: 2 }), syncs: fc.boolean() }),
      {
        maxLength: 150,
        size: 'max',
      },
    )
  const property = fc.property(fc.oneof(steps(3), steps(3 * commitLimits.writersMax)), (all) => {
    let register = emptyRegister
    const [log, views] = [[], new Map()]
    for (const { by, keys, syncs } of all) {
      const writer = `w${by}`
      const latest = { base: new Map(log.map(({ writer, count }) => [writer, count])), era: register.era }
      const view = syncs ? latest : (views.get(writer) ?? { base: new Map(), era: 0 })
      const commit = { ...view, writer, count: (view.base.get(writer) ?? 0) + 1, state, keys, manifests: [] }
      views.set(writer, view)
      const unseen = log.filter(({ writer, count }) => (view.base.get(writer) ?? 0) < count)
      if (!mayFollow(register, commit)) {
        assert.ok(unseen.length > 0 || view.era !== register.era)
        continue
      }
      assert.ok(unseen.every((other) => other.writer !== writer && !other.keys.some((key) => keys.includes(key))))
      merged += Number(unseen.length > 0)
      register = withCommit(register, commit)
      log.push(commit)
      // Now and then the writer does not learn that its commit has succeeded.
      if (keys.length > 0) views.set(writer, { ...view, base: new Map(view.base).set(writer, commit.count) })
    }
    assert.equal(registers.decode(registers.encode(register)).writers.length, register.writers.length)
  })
  await fc.assert(property, { seed: 1, numRuns: 40, endOnFailure: true })
  assert.ok(merged > 50, 'commits of different keys do not wait for each other')
})

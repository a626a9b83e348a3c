// Fuzzes the paths and times that senders give to an upload link.
import assert from 'node:assert/strict'
import { posix, win32 } from 'node:path'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { parseUploadPath, uploadPathLimits, uploadTimeOf } from '../../../../src/peer/sharing/links/upload-path.ts'

const seeded = { seed: 1, numRuns: 3000 }
const awkward = fc.constantFrom('/', '/', '.', '..', '\\', '\0', '\u202e', '\ud800', 'd/'.repeat(16), 'é'.repeat(250))
const paths = fc.array(fc.oneof(awkward, fc.string({ unit: 'binary', maxLength: 3 }), fc.constant('a')), {
  maxLength: 8,
})

test('a path is refused, or stays visible, unchanged and within its directory and limits', async () => {
  let nestedCount = 0
  const property = fc.property(paths, (pieces) => {
    const path = pieces.join('')
    let names: string[]
    try {
      names = parseUploadPath(path)
    } catch (error) {
      assert.equal((error as { code: string }).code, 'NAME_INVALID')
      return
    }

    if (names.length > 1) nestedCount++
    assert.equal(posix.resolve('/in', ...names), `/in/${path}`)
    assert.equal(win32.join('in', ...names), ['in', ...names].join('\\'))
    assert.doesNotMatch(path, /(^|\/)\.|[\p{Cc}\u202e]/u)
    assert.ok(path.isWellFormed() && names.every(({ length }) => length <= 255))
    assert.ok(names.length <= uploadPathLimits.depthMax && Buffer.byteLength(path) <= uploadPathLimits.bytesMax)
  })

  await fc.assert(property, seeded)
  assert.ok(nestedCount > 50)
})

test('a time is kept if it is plausible, and otherwise clamped', async () => {
  const property = fc.property(fc.oneof(fc.double(), fc.nat()), (sentMs) => {
    const timeMs = uploadTimeOf(sentMs, 2e12)
    assert.ok(Number.isInteger(timeMs) && timeMs >= 0 && timeMs <= 2e12)
    if (sentMs >= 0 && sentMs <= 2e12) assert.ok(Math.abs(timeMs - sentMs) <= 0.5)
  })
  await fc.assert(property, seeded)
})

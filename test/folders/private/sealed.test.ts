// The encryption of blocks, and recovery keys. The vectors were computed from docs/internals/formats.md with Python's `cryptography` package.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import test from 'node:test'
import * as fc from 'fast-check'
import { seededRandom } from '../../../src/base/random.ts'
import { LiveIndex } from '../../../src/content/pins/groups/live-index.ts'
import { FolderKey, plainCid, sealingBytes } from '../../../src/core/sealed.ts'
import { folderHashOf, formatRecoveryKey, parseRecoveryKey, seedOf } from '../../../src/folders/private/recovery-key.ts'

const counting = (length) => Uint8Array.from({ length }, (_, at) => at)
const hex = (bytes) => Buffer.from(bytes).toString('hex')
const sha256 = (bytes) => createHash('sha256').update(bytes).digest()
const key = new FolderKey(counting(32))

const vectors = {
  '': '012295cbf12614af1c3c1260b18fde13556317a710036abb2cff988025986752b03f5d038fa7072e1400aa9ddafb1453af7502061134a43239b4ec1b7340ed51c20a28525f',
  'hello, potluck':
    '012295cbf12614af1c3c1260b113acbc80cf730712905cb68241aaeba3fbedaa627eef7c4f6632c579e532d92febac13f875306807b9b97c22e9c8776b0f1452ab272698baef0877c6132461fced77eb4795d7',
}

test('blocks are encrypted as the format says', () => {
  for (const [plain, sealed] of Object.entries(vectors)) {
    assert.equal(hex(key.seal(Buffer.from(plain))), sealed)
    assert.equal(String(Buffer.from(key.open(Buffer.from(sealed, 'hex')).plain)), plain)
  }
})

test('a block opens with its key alone, and never after it was altered or cut', async () => {
  const other = new FolderKey(counting(33).subarray(1))
  const property = fc.property(fc.uint8Array({ maxLength: 200 }), fc.nat(), (plain, at) => {
    const sealed = key.seal(plain)
    assert.equal(sealed.length, plain.length + sealingBytes)
    assert.equal(hex(key.open(sealed).plain), hex(plain))
    assert.equal(hex(key.nameOf(plain, sha256(plain)).cid.multihash.digest), hex(sha256(sealed)))
    assert.equal(other.open(sealed), undefined)
    assert.equal(key.open(sealed.subarray(0, at % sealed.length)), undefined)
    sealed[at % sealed.length] ^= 1 << (at % 8)
    assert.equal(key.open(sealed), undefined)
  })
  await fc.assert(property, { seed: 1, numRuns: 500 })
})

test('a writer cannot pass off other bytes as a block', () => {
  assert.equal(key.open(key.seal(Buffer.from('false'), sha256('true'))), undefined)
})

const printed = 'potluckkey1-aaaqeaye-audaocaj-bifqydio-b4ibceqt-ud5u6ovg-tv4b6ke7-nsb5ra4d-zr7ujjmv'

test('a recovery key is written as the format says, and survives being copied by hand', () => {
  assert.equal(formatRecoveryKey({ secret: counting(20), folder: folderHashOf('private-example') }), printed)
  const byHand = printed.slice(12).replaceAll('o', '0').replaceAll('b', '8').replaceAll('-', ' \n')
  for (const typed of [printed, printed.toUpperCase(), `My key: potluckkeyl – ${byHand}`])
    assert.equal(
      hex(seedOf(parseRecoveryKey(typed))),
      'f8ae30f13d1c37380a83b8703fccd723b217e3a8927f19fec65e677a49c1ede8',
    )
})

test('every wrong or missing character of a recovery key is noticed', () => {
  for (const [at, character] of [...printed].entries())
    for (const instead of character === '-' ? [] : ['', character === 'x' ? 'y' : 'x'])
      assert.throws(() => parseRecoveryKey(printed.slice(0, at) + instead + printed.slice(at + 1)), {
        code: 'RECOVERY_KEY_INVALID',
      })
})

test('the index of the groups is built again when a key arrives that its labels need', () => {
  const digest = sha256('block')
  let hasKey = false
  const index = new LiveIndex({
    random: seededRandom(1),
    sealing: { plainOf: () => (hasKey ? plainCid(digest) : undefined) },
  })
  index.begin()
  index.add('group', { live: [{ ...key.nameOf(Buffer.from('block'), digest), sizeBytes: 74 }], missing: [] })
  assert.equal(index.isBuilt, true)
  hasKey = true
  assert.equal(index.isBuilt, false)
})

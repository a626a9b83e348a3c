// The pure parts of the page's uploads and selection, run in Node.js.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import test from 'node:test'
import * as fc from 'fast-check'
import { addStream, discardingWriter } from '../../../src/content/files/add/add.ts'
import { defaultProfile } from '../../../src/content/files/unixfs/profiles.ts'
import { toggled } from '../../../src/interfaces/page/selection.js'
import { splitByWeight } from '../../../src/interfaces/page/split.js'
import { fileCid } from '../../../src/interfaces/page/upload/file-cid.js'
import { reactionTo, uploadLimits } from '../../../src/interfaces/page/upload/policy.js'
import { scriptedSha256 } from '../../../src/interfaces/page/upload/sha256.js'
import { failureText } from '../../../src/interfaces/page/upload/summary.js'
import { cidOf, MiB, noise, streamOf } from '../../peer/operations/files/content.ts'

const options = { seed: 1, numRuns: 200 }

test('each reason why uploads have failed is given with its own files', () => {
  const failed = [
    { upload: { path: '.DS_Store' }, code: 'NAME_INVALID', why: 'a name must not start with a dot' },
    { upload: { path: 'video.mp4' }, code: 'LINK_FULL', why: 'it does not fit' },
  ]
  assert.equal(
    failureText(failed, 'sent'),
    'video.mp4 could not be sent. It does not fit. 1 file could not be sent. A name must not start with a dot.',
  )
})

test('the scripted SHA-256 is that of Node.js', () => {
  for (const size of [...Array(200).keys(), MiB]) {
    const bytes = noise(size)
    assert.equal(Buffer.from(scriptedSha256(bytes)).toString('hex'), createHash('sha256').update(bytes).digest('hex'))
  }
})

test('the page computes the CID that the peer does, at every depth of the tree', async () => {
  const shape = fc.record({ chunkBytes: fc.integer({ min: 8, max: 200 }), linksMax: fc.integer({ min: 2, max: 5 }) })
  const property = fc.property(fc.nat(600), shape, async (size, shape) => {
    const profile = { ...defaultProfile, ...shape }
    const { cid } = await addStream({ writer: discardingWriter }, streamOf(noise(size)), { profile })
    assert.equal(await fileCid(new Blob([noise(size)]), shape), String(cid))
  })
  await fc.assert(property, { ...options, numRuns: 40 })
  for (const bytes of [noise(MiB), noise(3 * MiB + 1)])
    assert.equal(await fileCid(new Blob([bytes])), await cidOf(bytes))
  const wide = { chunkBytes: 1 }
  const profile = { ...defaultProfile, ...wide }
  const { cid } = await addStream({ writer: discardingWriter }, streamOf(noise(1_025)), { profile })
  assert.equal(await fileCid(new Blob([noise(1_025)]), wide), String(cid))
})

test('no failure is retried for ever, and a refusal not at all', async () => {
  const status = fc.constantFrom(0, 400, 401, 403, 413, 500, 502, 503, 507)
  const code = fc.constantFrom(undefined, 'STOPPING', 'NO_PEER', 'NAME_INVALID', 'NEW_CODE')
  const property = fc.property(status, code, fc.nat(100), (status, code, failures) => {
    assert.notEqual(reactionTo({ status, code }, uploadLimits.failuresMax + failures), 'retry')
    if (status === 401 || status === 403) assert.equal(reactionTo({ status, code }, failures), 'stop')
    for (const code of ['UPLOADS_FULL', 'STORE_FULL', 'FOLDER_PAUSED', 'FOLDER_UNKNOWN', 'ROLE_REFUSED'])
      assert.equal(reactionTo({ status, code }, failures), 'stop')
    for (const status of [0, 502]) assert.equal(reactionTo({ status }, failures), 'retry')
  })
  await fc.assert(property, options)
})

test('splitting keeps every item, within the limit and in as few runs as the order allows', async () => {
  const sum = (run: number[]) => run.reduce((a, b) => a + b, 0)
  const property = fc.property(fc.array(fc.nat(12)), (items) => {
    const runs = splitByWeight(items, (item) => item, 10)
    assert.deepEqual(runs.flat(), items)
    for (const [index, run] of runs.entries()) {
      assert.ok(run.length === 1 || sum(run) <= 10)
      assert.ok(!runs[index + 1] || sum(run) + runs[index + 1][0] > 10)
    }
  })
  await fc.assert(property, options)
})

test('a click toggles one name, and gives its state to the range up to the anchor', async () => {
  const names = [...'abcdef']
  const one = fc.constantFrom(...names)
  const property = fc.property(fc.subarray(names), one, fc.option(one, { nil: undefined }), (before, name, anchor) => {
    const after = toggled(new Set(before), { names, name, anchor })
    const [low, high] = [name, anchor ?? name].sort()
    for (const other of names)
      assert.equal(after.has(other), other >= low && other <= high ? !before.includes(name) : before.includes(other))
  })
  await fc.assert(property, options)
})

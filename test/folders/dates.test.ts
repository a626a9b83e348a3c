// Dates before 1970 and after 9999: in the folder's format, on disks, and in the protocols that set them.
import assert from 'node:assert/strict'
import { utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { decode, encode } from '@ipld/dag-cbor'
import * as fc from 'fast-check'
import { silentLog } from '../../src/base/log.ts'
import { seededRandom } from '../../src/base/random.ts'
import { linksOf } from '../../src/content/files/unixfs/links.ts'
import { openMemoryStore } from '../../src/content/store/memory.ts'
import { MemoryDisk } from '../../src/content/store/memory-disk.ts'
import { userFiles } from '../../src/folders/disk/fs/user-files.ts'
import { fileTimeOf, fileTimes } from '../../src/folders/map/dates.ts'
import { rowBytes } from '../../src/folders/map/encoding.ts'
import { SharedState } from '../../src/folders/state/state.ts'
import { attributesOf, encodeAttributes, mtimeOf } from '../../src/interfaces/s3/attributes.ts'
import { parseTime } from '../../src/interfaces/webdav/resources.ts'
import { temporaryFolder } from '../content/files/trees.ts'
import { VirtualClock } from '../twins/clock.ts'
import { root, started } from './disk/world.ts'
import { fileOf } from './machines.ts'

const early = Date.UTC(1965, 5, 15)
const entryOf = (item) => ({ dot: { writer: 'a', count: 1 }, item, atMs: 1, isCopy: false })
const encoded = (item) => rowBytes.encode(['name', { live: [entryOf(item)], past: [], purged: [], below: undefined }])

test('every date is stored in fields that 0.2.0 accepts and keeps', async () => {
  const time = fc.integer({ min: fileTimes.earliestMs, max: fileTimes.latestMs })
  const holds = (mtimeMs, extension) => {
    const item = { ...fileOf('x', mtimeMs), ...(extension && { extension }) }
    const bytes = encoded(item)
    const packed = decode(bytes)[1][0][0][1]
    assert.deepEqual([packed[5], packed.length <= 7], [Math.max(0, mtimeMs), true])
    const read = rowBytes.decode(bytes)[1].live[0].item
    assert.deepEqual([read.mtimeMs, [...(read.extension ?? [])]], [mtimeMs, [...(extension ?? [])]])
    assert.deepEqual(encoded(read), bytes)
  }
  await fc.assert(fc.property(time, fc.option(fc.uint8Array({ minLength: 1 }), { nil: undefined }), holds), { seed: 1 })
})

test('a time that 0.2.0 has set beside the stored date wins, and a negative one is refused', () => {
  const row = decode(encoded(fileOf('x', early)))
  row[1][0][0][1][5] = 5
  const { item } = rowBytes.decode(encode(row))[1].live[0]
  assert.deepEqual([item.mtimeMs, decode(encoded(item))], [5, row])
  row[1][0][0][1][5] = -5
  assert.throws(() => rowBytes.decode(encode(row)), { code: 'FOLDER_INVALID' })
})

test('an early date upgrades a folder to form 2', async () => {
  const clock = new VirtualClock()
  await using store = await openMemoryStore({ disk: new MemoryDisk(), linksOf, clock })
  const deps = { store, clock, log: silentLog }
  const open = () => SharedState.open(deps, { id: 'id', writer: 'a~1' })
  const state = await open()
  await state.put([{ names: ['old'], item: fileOf('', early) }])
  const again = await open()
  const { item } = await again.nodes.shownAt(again.state.top, ['old'])
  assert.deepEqual([again.state.form, item.mtimeMs], [2, early])
})

test('a disk sends and receives early dates, and reports those that it cannot store', async (context) => {
  const world = await started(context)
  const dates = () => edited.mock.calls.flatMap((call) => call.arguments[0].map(({ now }) => now.mtimeMs))
  const rest = async () => {
    await world.rest()
    await world.reopen({})
    await world.rest()
  }
  const edited = context.mock.method(world.state, 'edit')
  world.save('here', 'here')
  world.files.setAttributes(`${root}/here`, { mtimeMs: early })
  await rest()
  assert.deepEqual([dates(), world.disk.status().warnings ?? []], [[early], []])
  await world.saveElsewhere('there', 'there', { mtimeMs: early })
  await world.saveElsewhere('ancient', 'ancient', { mtimeMs: fileTimes.earliestMs })
  await rest()
  assert.deepEqual(dates(), [early])
  assert.equal(world.files.statAt(`${root}/there`).mtimeMs, early)
  assert.deepEqual(world.disk.status().warnings, [{ path: 'ancient', losses: ['date'] }])
})

test('real files, S3 and WebDAV give early dates', { skip: process.platform !== 'linux' }, async (context) => {
  const [folder, files] = [await temporaryFolder(context), userFiles({ random: seededRandom(1) })]
  writeFileSync(join(folder, 'old'), '')
  utimesSync(join(folder, 'old'), new Date(early), new Date(early))
  assert.equal((await files.stat(join(folder, 'old'))).mtimeMs, early)
  assert.ok((await files.capabilities(folder, { mayWrite: true })).earliestMs < early)
  assert.equal(mtimeOf(attributesOf(fileOf('x', early - 500)).headers), early - 500)
  assert.deepEqual([parseTime(`${early / 1000}`), parseTime('Tue, 15 Jun 1965 00:00:00 GMT')], [early, early])
  assert.deepEqual([-1e20, -0.2, 1e20, Number.NaN].map(fileTimeOf), [fileTimes.earliestMs, 0, fileTimes.latestMs, 0])
})

test("an object's metadata follows a later change of its time", () => {
  const headers = [{ name: 'x-amz-meta-mtime', value: '1.000000009' }]
  const extension = encodeAttributes({ md5: new Uint8Array(16), headers })
  const shown = (mtimeMs) => attributesOf({ ...fileOf('x', mtimeMs), extension }).headers[0].value
  assert.deepEqual([shown(1_000), shown(2_500)], ['1.000000009', '2.500'])
})

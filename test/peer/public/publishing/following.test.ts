// The table of public copies and its two workers, without a network: what they cost, and what they never show.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../../../src/base/log.ts'
import { Scope } from '../../../../src/base/scope.ts'
import { publicationKey, publicationPrefix } from '../../../../src/content/pins/pin.ts'
import { Block, codecs } from '../../../../src/core/block.ts'
import { RecordFollower } from '../../../../src/peer/node/record-follower.ts'
import { CopyTable, copyIdOf } from '../../../../src/peer/public/publishing/copy-table.ts'
import { CopyWorker } from '../../../../src/peer/public/publishing/copy-worker.ts'
import { mirrorOf } from '../../../../src/peer/public/publishing/mirror.ts'
import { publicationValues } from '../../../../src/peer/public/publishing/record.ts'
import { FollowedRecords, written } from '../../../twins/followed-records.ts'
import { MemoryTable } from '../../../twins/table.ts'

const { signal } = new AbortController()
const cidsOf = (count) => Array.from({ length: count }, (_, at) => Block.of(codecs.raw, Buffer.from(`${at}`)).cid)

/** A follower of the records of `cids`. */
function following(cids) {
  const world = new FollowedRecords()
  const table = new CopyTable(new MemoryTable())
  const recordOf = (cid) => written(publicationKey(cid), publicationValues.encode({ cid, ref: '' }))
  world.answer = cids.map(recordOf)

  const ledger = { wasAdmin: () => true, onChange: () => () => {} }
  const deps = { records: world, ledger, mirror: mirrorOf(table, ledger), clock: world.clock, log: silentLog }
  const follower = new RecordFollower(deps, { what: 'publications', prefix: publicationPrefix }, new Scope())

  world.stepAfter = (pauseMs) => {
    world.nowMs += pauseMs
    return follower.step(signal)
  }
  world.published = () => cids.filter((cid) => table.isPublished(copyIdOf(cid)))
  return world
}

test('the records are listed again only after a gap, and not at once after every one', async () => {
  const world = following(cidsOf(35))
  assert.equal((await world.stepAfter(0)).delayMs, Number.POSITIVE_INFINITY)
  await world.stepAfter(86_400_000)
  assert.equal(world.pages, 4)

  world.reportGap('possible')
  await world.stepAfter(0)
  world.reportGap('possible')
  assert.equal((await world.stepAfter(0)).delayMs, 60_000)
  assert.equal(world.pages, 8)
})

test('a copy without a record ends, on whichever page it would be, unless too few members answer', async () => {
  const cids = cidsOf(35)
  const world = following(cids)
  await world.stepAfter(0)

  const remains = (_, at) => at % 3 > 0
  world.answer = world.answer.filter(remains)
  world.attendance = 'few'
  world.reportGap('likely')
  await world.stepAfter(1_000)
  assert.deepEqual(world.published(), cids)

  world.attendance = 'most'
  await world.stepAfter(60_000)
  assert.deepEqual(world.published(), cids.filter(remains))
})

test('a copy stays if only the own replica lacks its record, until another member says so too', async () => {
  const cids = cidsOf(3)
  const world = following(cids)
  await world.stepAfter(0)

  world.answer = []
  world.attendance = 'self'
  world.reportGap('likely')
  assert.equal((await world.stepAfter(1_000)).delayMs, Number.POSITIVE_INFINITY)
  assert.deepEqual(world.published(), cids)

  world.attendance = 'most'
  world.reportGap('likely')
  await world.stepAfter(1_000)
  assert.deepEqual(world.published(), [])
})

test('an unpublished copy is hidden even if the table cannot be written', async (t) => {
  const rows = new MemoryTable()
  const table = new CopyTable(rows)
  const [cid] = cidsOf(1)
  table.publish(cid)
  await table.flush()

  const writes = t.mock.method(rows, 'write', () => Promise.reject(new Error('the disk is full')))
  table.unpublish(copyIdOf(cid))
  await assert.rejects(table.flush())
  assert.equal(table.isPublished(copyIdOf(cid)), false)

  writes.mock.restore()
  await table.flush()
  assert.equal(new CopyTable(rows).isPublished(copyIdOf(cid)), false)
})

test('however many copies fail, a few are tried again each minute, and each gets its turn', async () => {
  const table = new CopyTable(new MemoryTable())
  let nowMs = 0
  let tried = []
  const complete = async (cid) => {
    tried.push(`${cid}`)
    throw new Error('nobody has it')
  }
  const worker = new CopyWorker({ table, copies: { complete }, clock: { monotonicMs: () => nowMs }, log: silentLog })
  async function workUntilIdle() {
    do {
      await worker.step()
      await new Promise(setImmediate)
      await table.flush()
    } while (table.queued(1).length > 0)
  }

  for (const cid of cidsOf(100)) table.publish(cid)
  await workUntilIdle()

  const retried = new Set()
  for (let minute = 0; minute < 7; minute++) {
    tried = []
    nowMs += 60_000
    await workUntilIdle()

    assert.ok(tried.length <= 16, `${tried.length}`)
    for (const cid of tried) retried.add(cid)
  }
  assert.equal(retried.size, 100)
})

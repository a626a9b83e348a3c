// Writes that no watcher reports are found at a bounded cost, and looking for them keeps no disk awake.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { diskLimits } from '../../../src/folders/disk/limits.ts'
import { UnseenWrites } from '../../../src/folders/disk/scan/unseen-writes.ts'
import { householdOf, minuteMs } from './household.ts'

test('a write through a hard link arrives within a minute, and the folder then becomes idle again', async () => {
  using house = await householdOf({ folders: 1, capacities: [1e9, 1e9] })
  const [here, there] = house.map(({ disks }) => disks[0].files)
  here.losesEvent = () => true
  here.put('/f0/keep', Buffer.from('unseen'))
  assert.ok(await house.run(minuteMs, () => `${Buffer.from(there.bytesAt('/f0/keep') ?? [])}` === 'unseen'))
  await house.run(15 * minuteMs)
  const { commits, accesses } = await house.costOf(10 * minuteMs)
  assert.deepEqual({ commits, accesses }, { commits: 0, accesses: 0 })
})

function folderOf(count) {
  const stat = { kind: 'file', sizeBytes: 1 }
  const rows = Array.from({ length: count }, (_, at) => ({ path: `${at}`, stat }))
  const disk = { sizes: new Map(), changed: [], looks: 0, reads: 0, isCold: false }
  const statAll = async (paths) => {
    disk.looks += paths.length
    if (disk.isCold) disk.reads++
    return paths.map((path) => ({ ...stat, sizeBytes: disk.sizes.get(path) ?? 1 }))
  }
  const writes = new UnseenWrites({
    files: { statAll, deviceReads: () => disk.reads },
    index: { all: (after = -1) => rows.slice(Number(after) + 1).values(), get: (path) => rows[path], onWrite() {} },
    root: { at: (path) => path },
    onChanged: (path) => disk.changed.push(path),
  })
  const round = async () => {
    disk.looks = 0
    await writes.round()
    return disk.looks
  }
  return { disk, writes, round }
}

test('every round checks all of 10,000 files, and each change is reported once', async () => {
  const { disk, round } = folderOf(10_000)
  disk.sizes.set('0', 2).set('9999', 2)
  for (let at = 0; at < 4; at++) assert.equal(await round(), 10_000)
  assert.deepEqual(disk.changed, ['0', '9999'])
})

test('a larger folder is checked in slices, and a file that has changed before is checked in every round', async () => {
  const { disk, round } = folderOf(20_001)
  disk.sizes.set('0', 2).set('20000', 2)
  assert.equal(await round(), 10_001)
  for (let at = 0; at < 25; at++) assert.ok((await round()) <= diskLimits.sliceFiles + 2)
  assert.deepEqual(disk.changed, ['0', '20000'])
  disk.sizes.set('20000', 3)
  await round()
  assert.deepEqual(disk.changed, ['0', '20000', '20000'])
})

test('rounds that read from a quiet disk stop until the next scan', async () => {
  const { disk, writes, round } = folderOf(1)
  disk.isCold = true
  for (let busy = 0; busy < 10; busy++) {
    disk.reads++
    assert.equal(await round(), 1)
  }
  for (let cold = 0; cold < diskLimits.coldRoundsMax; cold++) assert.equal(await round(), 1)
  assert.equal(await round(), 0)
  writes.afterScan(1)
  assert.equal(await round(), 1)
})

test('disk reads that are far apart do not stop the rounds', async () => {
  const { disk, round } = folderOf(1)
  for (let at = 0; at < 10 * diskLimits.warmRoundsLeast; at++) {
    disk.isCold = at % (diskLimits.warmRoundsLeast + 1) === 0
    assert.equal(await round(), 1)
  }
})

// Writes that no watcher reports are found at a bounded cost, and looking for them keeps no disk awake.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { diskLimits } from '../../../src/folders/disk/limits.ts'
import { UnseenWrites } from '../../../src/folders/disk/scan/unseen-writes.ts'
import { householdOf, minuteMs } from './household.ts'

test('a write through a hard link arrives within a minute, and the folder then rests again', async () => {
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
  const seen = { kind: 'file', sizeBytes: 1 }
  const rows = Array.from({ length: count }, (_, at) => ({ path: `${at}`, seen }))
  const disk = { sizes: new Map(), changed: [], looks: 0, reads: 0, isCold: false }
  const lookAll = async (paths) => {
    disk.looks += paths.length
    if (disk.isCold) disk.reads++
    return paths.map((path) => ({ ...seen, sizeBytes: disk.sizes.get(path) ?? 1 }))
  }
  const writes = new UnseenWrites({
    files: { lookAll, deviceReads: () => disk.reads },
    memory: { all: (after = -1) => rows.slice(Number(after) + 1).values() },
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

for (const [count, expected] of [
  [10_000, [10_000, 10_000, 10_000, 10_000]],
  [20_001, [10_000, 10_000, 1, 10_000]],
])
  test(`rounds over ${count} files are bounded, reach all, and report each change once`, async () => {
    const { disk, round } = folderOf(count)
    disk.sizes.set('0', 2).set(`${count - 1}`, 2)
    for (const looks of expected) assert.equal(await round(), looks)
    assert.deepEqual(disk.changed, ['0', `${count - 1}`])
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
  writes.afterScan()
  assert.equal(await round(), 1)
})

test('reads that are far apart stop nothing', async () => {
  const { disk, round } = folderOf(1)
  for (let at = 0; at < 10 * diskLimits.warmRoundsLeast; at++) {
    disk.isCold = at % (diskLimits.warmRoundsLeast + 1) === 0
    assert.equal(await round(), 1)
  }
})

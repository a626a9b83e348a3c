// After a crash, the ignored files of swapped directories finish their moves or are reported. None moves twice.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pair } from './pair.ts'

const unmoved = { 'a/.env': 'a', 'b/.env': 'b', 'c/.env': 'c', 'd/.env': 'd' }
const swapped = { 'a/.env': 'b', 'b/.env': 'a', 'c/.env': 'd', 'd/.env': 'c' }
const ignoredOf = ({ tree }) => Object.fromEntries(Object.entries(tree).filter(([path]) => path.endsWith('.env')))
const reportedBy = ({ disk }) => new Set(disk.status().warnings.map(({ path }) => path))

function swap(member, first, second) {
  member.rename(first, 't')
  member.rename(second, first)
  member.rename('t', second)
}

async function restart({ ben, sync }) {
  await ben.stop()
  await ben.start()
  await sync()
}

/** Ben crashes while he applies two swaps, as soon as `isTime` holds. He is left stopped. */
async function crashDuringSwaps(t, isTime: (progress: { writes: number; exchanges: number }) => boolean) {
  const world = await pair(t, { '.potluckignore': '.env', 'a/1': '1', 'b/2': '2', 'c/3': '3', 'd/4': '4' })
  const { anna, ben, files, sync } = world
  for (const [path, text] of Object.entries(unmoved)) ben.save(path, text)

  const progress = { writes: 0, exchanges: 0 }
  const process = files.process.bind(files)
  files.process = () => {
    const userFiles = process()
    const exchange = userFiles.exchange.bind(userFiles)

    userFiles.exchange = async (first, second) => {
      if (isTime(progress)) throw new Error('crashed')
      if (first.endsWith('.env')) progress.exchanges++
      return await exchange(first, second)
    }
    return userFiles
  }
  await restart(world)

  // The count starts when the first entry is recorded, since the shared state is not opened again in these tests.
  const write = ben.table.write.bind(ben.table)
  ben.table.write = async (operations, options) => {
    if (isTime(progress)) throw new Error('crashed')
    if (progress.writes > 0 || operations.some((operation) => operation.put?.includes('follower'))) progress.writes++
    return await write(operations, options)
  }

  swap(anna, 'a', 'b')
  swap(anna, 'c', 'd')
  await sync()
  assert.ok(isTime(progress))
  await ben.stop().catch(() => {})

  ben.table.write = write
  files.process = process
  return world
}

for (const count of [1, 2])
  test(`ignored files finish their swaps after a crash that follows exchange ${count} of 2`, async (t) => {
    const world = await crashDuringSwaps(t, ({ exchanges }) => exchanges >= count)
    await restart(world)
    await restart(world)

    assert.deepEqual(ignoredOf(world.ben), swapped)
    assert.deepEqual(ignoredOf(world.anna), {})
    assert.deepEqual(reportedBy(world.ben), new Set())
  })

for (const count of [1, 2, 3, 4])
  test(`each ignored file follows or is reported after a crash that follows write ${count}`, async (t) => {
    const world = await crashDuringSwaps(t, ({ writes }) => writes >= count)
    await restart(world)

    const ignored = ignoredOf(world.ben)
    const misplaced = Object.keys(swapped).filter((path) => ignored[path] !== swapped[path])
    assert.deepEqual(Object.values(ignored).sort(), ['a', 'b', 'c', 'd'])
    assert.deepEqual(reportedBy(world.ben), new Set(misplaced))
    assert.deepEqual(ignoredOf(world.anna), {})
  })

test('an interrupted swap is completed before a later one is applied', async (t) => {
  const world = await crashDuringSwaps(t, ({ exchanges }) => exchanges >= 1)
  swap(world.anna, 'a', 'b')
  swap(world.anna, 'c', 'd')
  await world.sync()
  await restart(world)

  assert.deepEqual(ignoredOf(world.ben), unmoved)
})

test('a file that was replaced since the crash stays, and is reported until the user moves it', async (t) => {
  const world = await crashDuringSwaps(t, ({ exchanges }) => exchanges >= 1)
  const { ben } = world
  const [first, second] = ben.tree['a/.env'] === 'a' ? ['a/.env', 'b/.env'] : ['c/.env', 'd/.env']
  ben.save('new', 'new')
  ben.rename('new', first)

  await restart(world)
  await restart(world)
  assert.deepEqual([ben.tree[first], ben.tree[second]], ['new', unmoved[second]])
  assert.deepEqual(reportedBy(ben), new Set([first, second]))

  ben.rename(first, '.env')
  ben.rename(second, first)
  await restart(world)
  assert.deepEqual(reportedBy(ben), new Set())
})

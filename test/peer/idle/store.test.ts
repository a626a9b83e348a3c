// An idle store on a real disk: what ends its idle time, and that its checks keep their deadlines in batches.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { globSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { sleep, stayAwake, systemClock } from '../../../src/base/clock.ts'
import { silentLog as log } from '../../../src/base/log.ts'
import { platform } from '../../../src/base/platform.ts'
import { WorkerLoop } from '../../../src/base/worker.ts'
import { diskEvents } from '../../../src/content/files/system/disk-events.ts'
import { storeTimes } from '../../../src/content/store/limits.ts'
import { MissingFiles } from '../../../src/content/store/missing.ts'
import { openStore } from '../../../src/content/store/open.ts'
import { Scrub } from '../../../src/content/store/scrub.ts'
import { Activities } from '../../../src/core/activities.ts'
import { limits } from '../../../src/core/limits.ts'
import { times } from '../../../src/core/times.ts'
import { watchTree } from '../../../src/folders/disk/fs/watch-tree.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { nodeTimes } from '../../../src/peer/node/limits.ts'
import { StoreWatch } from '../../../src/peer/node/store-watch.ts'
import { deps, putAll, raw, withFolder } from '../../content/store/stores.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { until } from '../../twins/until.ts'

const skip = !platform.hasLinuxCalls && 'only Linux reports these events'
const large = () => raw(randomBytes(limits.inlineBytesMax + 1))

/** Without the mount table, which other tests change. */
const places = async (paths) => (await diskEvents.places(paths)).split('\n').at(-1)

const troubles = {
  'its block files are deleted': ({ path }) => {
    for (const file of globSync('blocks/*/*', { cwd: path })) rmSync(join(path, file))
  },
  'its home is moved': ({ path }) => renameSync(path, `${path}.moved`),
  'it is written to': ({ store }) => putAll(store, [raw('small')]),
  'a disk is unmounted': ({ events }) => Object.assign(events, { places: async () => 'fewer' }),
  'a directory above a folder is replaced': ({ folder }) => {
    renameSync(join(folder, 'a'), join(folder, 'old'))
    mkdirSync(join(folder, 'a/b/photos'), { recursive: true })
  },
  'a folder floods the queue of events': ({ folder, context }) => {
    const watcher = watchTree(
      folder,
      () => {},
      () => {},
    )
    context.after(() => watcher.close())
    for (let at = 0; at < 2_100; at++) writeFileSync(join(folder, `${at}`), '')
  },
}

for (const [what, trouble] of Object.entries(troubles))
  test(`an idle store resumes when ${what}`, { skip }, (context) =>
    withFolder(async (folder) => {
      const [path, clock] = [join(folder, 'home'), new VirtualClock()]
      await using store = await openStore(deps, { directory: path })
      await putAll(store, [large()])
      const [activities, events] = [new Activities(clock), { ...diskEvents, places }]
      const folderPaths = () => [join(folder, 'a/b/photos')]
      mkdirSync(folderPaths()[0], { recursive: true })
      using watch = new StoreWatch({ home: new Home(path), store, activities, events, folderPaths, clock })
      await watch.step()
      await clock.advance(times.idleAfterMs)
      await watch.step()
      assert.ok(activities.store.isIdle)
      await trouble({ folder, path, store, events, context })
      await watch.step()
      await until('it resumes', () => !activities.store.isIdle)
    }),
  )

test('reads of an idle store leave its lock file alone, and still see the next commit', { skip }, () =>
  withFolder(async (path) => {
    using _awake = { [Symbol.dispose]: stayAwake() }
    await using store = await openStore(deps, { directory: path })
    const [clock, table] = [new VirtualClock(), store.table('notes')]
    const ports = { activities: new Activities(clock), events: { ...diskEvents, places }, folderPaths: () => [] }
    using watch = new StoreWatch({ ...ports, home: new Home(path), store, clock })
    const lockFile = () => readFileSync(join(path, 'catalog/lock.mdb'))
    // lmdb's timers were started before this one.
    const afterTimers = () => sleep(systemClock, 1)
    const isDirtiedByReads = async () => {
      await afterTimers()
      const before = lockFile()
      table.get('key')
      return !lockFile().equals(before)
    }
    await watch.step()
    assert.equal(await isDirtiedByReads(), true)
    await clock.advance(times.idleAfterMs)
    await watch.step()
    await afterTimers()
    await clock.advance(nodeTimes.idleReaderMs)
    assert.deepEqual([await isDirtiedByReads(), await isDirtiedByReads()], [false, false])
    await table.write([{ put: 'key', value: Uint8Array.of(7) }])
    assert.equal(table.get('key')[0], 7)
  }),
)

async function runInBatches(workerOf, forMs) {
  const clock = new VirtualClock()
  const activities = new Activities(clock)
  new WorkerLoop({ worker: workerOf({ clock, activities, log }), clock, log, activity: activities.store }).start()
  for (let ms = 0; ms < forMs; ms += times.batchEveryMs) {
    await clock.advance(times.batchEveryMs)
    activities.disks.note(times.batchActiveMs)
  }
  await clock.advance(1_000)
}

test('batches check within a day that every block file exists', async () => {
  let looked = 0
  const look = async (_, count) => {
    looked += count
    return { lost: [], upTo: Uint8Array.of(1) }
  }
  const store = { checkFiles: look, usage: () => ({ blocks: 1e6 }), onLost() {}, requireHome() {} }
  await runInBatches((ports) => new MissingFiles({ ...ports, store }), storeTimes.filesCycleMs)
  assert.ok(looked >= 1e6 && looked < 1.01e6, `${looked}`)
})

test('batches scrub every block within the cycle, and nothing in between', async () => {
  const [slices, bytes, readAtMs] = [1_200, 2 ** 24, []]
  const table = { get() {}, async write() {} }
  await runInBatches((ports) => {
    const examine = async () => {
      const isLast = readAtMs.push(ports.clock.monotonicMs()) % slices === 0
      return { blocks: 16, bytes, problems: [], upTo: isLast ? undefined : Uint8Array.of(1) }
    }
    return new Scrub({ ...ports, table, store: { examine, usage: () => ({ bytes: slices * bytes }) } })
  }, storeTimes.scrubCycleMs)
  assert.ok(readAtMs[slices - 1] <= storeTimes.scrubCycleMs)
  assert.ok(readAtMs.every((ms) => ms % times.batchEveryMs < 60_000))
})

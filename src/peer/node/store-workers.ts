// Starts the background work on the store of an online peer: garbage collection, scrubbing and watching the disks.
import type { Scope } from '../../base/scope.ts'
import type { Worker, WorkerLoop } from '../../base/worker.ts'
import { runWorkers } from '../../base/worker.ts'
import type { CollectionScheduler } from '../../content/store/collection-scheduler.ts'
import { DiskMonitor } from '../../content/store/disks/monitor.ts'
import { MissingFiles } from '../../content/store/missing.ts'
import { Scrub } from '../../content/store/scrub.ts'
import type { Online, OnlineDeps } from './online.ts'
import { StoreWatch } from './store-watch.ts'

export function runStoreWorkers(
  { home, store, pieces, environment, activities, clock, log }: OnlineDeps,
  { collections, folders, repair }: Pick<Online, 'folders'> & { collections: CollectionScheduler; repair: () => void },
  scope: Scope,
): WorkerLoop[] {
  const scrub = new Scrub({ store, table: store.table('scrub'), onRot: repair, activities, clock, log })
  const missingFiles = new MissingFiles({ store, onMissing: repair, clock, log })
  const disks = scope.use(new DiskMonitor(store, () => collections.soon()))
  const diskWorkers: Worker[] = [collections, missingFiles, disks]

  const events = environment.diskEvents
  if (activities && events) {
    const folderPaths = (): string[] => folders?.all().flatMap(({ options }) => options.path ?? []) ?? []
    diskWorkers.push(scope.use(new StoreWatch({ home, store, activities, events, folderPaths, clock })))
  }

  const otherWorkers: Worker[] = [scrub, pieces]
  if (!store.knowsLeaves) otherWorkers.push(leafMarking(store))

  // A worker that is given an activity rests while that part of the peer is idle. Without disk events, the workers that
  // watch the disks get none, because they must keep polling.
  const diskActivity = events ? activities?.store : undefined
  const diskLoops = runWorkers(scope, { clock, log, activity: diskActivity }, diskWorkers)
  const otherLoops = runWorkers(scope, { clock, log, activity: activities?.store }, otherWorkers)

  return [...diskLoops, ...otherLoops]
}

/** Marks the leaves in a store of an older potluck, once. */
function leafMarking(store: OnlineDeps['store']): Worker {
  return {
    name: 'recording which blocks have no links',
    status: () => (store.knowsLeaves ? 'done' : 'reading the blocks that an earlier version has stored'),
    async step(signal) {
      if (!store.knowsLeaves) await store.markLeaves({ signal })
      return { next: 'later', delayMs: Number.POSITIVE_INFINITY }
    },
  }
}

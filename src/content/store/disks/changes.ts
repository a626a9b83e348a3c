// Adds and removes the disks of an open store. A removal is recorded in the registry, moves the blocks in batches, and
// drops the disk only when the catalog lists nothing on it. It can therefore be interrupted at any point, and a running
// peer resumes it. The *registry* is the stored list of added disks, in which a one-character *tag* identifies each.
//
// The home directory counts as a disk too. It takes new blocks only while there is no added disk. Removing it moves its
// blocks to the added disks, but does not erase it.
//
// There are two locks: `#inTurn` orders additions and removals, and `alone` keeps garbage collection out.
import * as diskAdvice from '../../../advice/disks.ts'
import { type Abortable, abortable } from '../../../base/abort.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { handledElsewhere } from '../../../base/failures.ts'
import type { Log } from '../../../base/log.ts'
import type { Random } from '../../../base/random.ts'
import { advise } from '../../../base/suggestions.ts'
import type { Reporting } from '../../../core/progress.ts'
import { StoreError } from '../errors.ts'
import { storeTimes } from '../limits.ts'
import { inBatches, type MoveDeps } from '../rewrite.ts'
import { tidyClones } from '../tidy-clones.ts'
import { adoptOrphans } from '../verify.ts'
import { type Arrival, addDisk, refused, withoutRemoval } from './adding.ts'
import type { StoreDisk } from './disk.ts'
import { blocksOn, moveBatch } from './disk-blocks.ts'
import { type Disks, stateWords } from './disks.ts'
import type { DiskHost } from './host.ts'
import { isStaying, registryWithout, requireRoom } from './removal-rules.ts'

export interface ChangesDeps extends MoveDeps {
  disks: Disks
  host: DiskHost
  clock: Clock
  random: Random
  log: Log
  /** Runs work exclusively, so that it never overlaps with garbage collection. */
  alone<T>(work: () => Promise<T>): Promise<T>
  /** Aborts when the store closes. */
  signal: AbortSignal
}

export interface Removed {
  path: string
  movedBytes: number
  /** The size of the blocks that could not be moved, and that this machine no longer has. */
  lostBytes: number
}

interface RunningRemoval {
  disk: StoreDisk
  done: Promise<Removed>
  /** The callers that wait for the removal and receive its progress. */
  listeners: Set<Reporting>
}

export class DiskChanges {
  readonly #deps: ChangesDeps
  #lastChange: Promise<unknown> = Promise.resolve()
  #running: RunningRemoval | undefined

  constructor(deps: ChangesDeps) {
    this.#deps = deps
  }

  /** Adds a disk. For a known disk, updates its size limit or path, and cancels its removal. Throws DISK_REFUSED. */
  async add(path: string, sizeBytes?: number): Promise<{ path: string; arrival: Arrival }> {
    const { disk, arrival } = await this.#inTurn(() => addDisk(this.#deps, path, sizeBytes))
    // A disk that was removed earlier may still have block files.
    if (arrival === 'former') await this.adoptFiles(disk)
    return { path: disk.place.path, arrival }
  }

  /**
   * Examines the block files that the catalog does not list, on one disk or on all. Intact blocks are added to the
   * catalog. A file is deleted if it is corrupt, or if its block is already stored in another place.
   */
  async adoptFiles(only?: StoreDisk): Promise<void> {
    const { catalog, files, disks, alone, signal } = this.#deps
    const before = catalog.counts.blocks
    await alone(() => adoptOrphans({ catalog, files }, { signal }, files.list(only)))

    // Announce new blocks in the same way as those of a disk that has come back.
    if (catalog.counts.blocks > before) disks.outages.emit({ isBack: true })
  }

  /**
   * Moves a disk's blocks away and removes it. `lost` permits abandoning the blocks of an unreadable disk; a readable
   * disk is emptied regardless. The signal ends only the wait, not the removal. Throws DISK_REFUSED, DISK_UNKNOWN,
   * STORE_FULL.
   */
  async remove(path: string, options: Abortable & Reporting & { lost?: boolean | undefined } = {}): Promise<Removed> {
    const starting = this.#inTurn(() => this.#beginRemoval(path, options))
    const { done, listeners } = await abortable(starting, options.signal)

    listeners.add(options)
    return await abortable(done, options.signal).finally(() => listeners.delete(options))
  }

  /** Continues a removal that was interrupted, if its disk is there. */
  resume(): Promise<void> {
    return this.#inTurn(async () => {
      const { disks } = this.#deps
      const { removing } = disks.registry
      const disk = removing === undefined ? undefined : disks.byTag(removing)
      if (disk?.isReadable && !this.#running) this.#start(disk)
    })
  }

  /** Waits for running changes to stop. The signal in the dependencies must have aborted first. */
  async ended(): Promise<void> {
    await this.#lastChange
    await this.#running?.done.catch(handledElsewhere)
  }

  /** Runs `work` after all changes that were requested earlier. */
  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#lastChange.then(() => {
      this.#deps.signal.throwIfAborted()
      return work()
    })
    this.#lastChange = done.catch(handledElsewhere)
    return done
  }

  async #beginRemoval(path: string, options: { lost?: boolean | undefined }): Promise<RunningRemoval> {
    const { disks } = this.#deps
    const disk = await this.#find(path)
    if (this.#running?.disk === disk) return this.#running

    if (!disk.isReadable) {
      const removed = await this.#giveUp(disk, options)
      return { disk, done: Promise.resolve(removed), listeners: new Set() }
    }

    if (this.#running) throw refused(`${this.#running.disk.place.path} is being removed; wait until that is done`)
    requireRoom(disks, disk)

    await disks.change((registry) => {
      // The home directory leaves the registry at once, so that it takes no new blocks. Other disks leave when empty.
      const remaining = disk === disks.home ? registryWithout(disks, disk, registry) : registry
      return { ...remaining, removing: disk.place.tag }
    })
    return this.#start(disk)
  }

  async #find(given: string): Promise<StoreDisk> {
    const { disks, host } = this.#deps
    await disks.check()

    const diskAt = (path: string | undefined): StoreDisk | undefined =>
      disks.all().find(({ place }) => place.path === path)
    // A path that cannot be resolved is reported as unknown below.
    const disk = diskAt(given) ?? diskAt(await host.realPath(given).catch(() => undefined))
    if (!disk)
      throw new StoreError(
        'DISK_UNKNOWN',
        advise`${given} is not one of potluck's disks on this machine; ${diskAdvice.list}`,
      )

    const hasOtherDisks = disks.all().length !== 1 || disks.areUsed
    const isOnlyPlace = disk === disks.home && !hasOtherDisks
    if (isOnlyPlace)
      throw refused(
        advise`potluck's home directory is the only place where this machine stores data; ${diskAdvice.addFirst}`,
      )
    return disk
  }

  /** Removes an unreadable disk and records its blocks as lost. Its files stay, so it can be added again with them. */
  async #giveUp(disk: StoreDisk, { lost }: { lost?: boolean | undefined }): Promise<Removed> {
    const { catalog, disks } = this.#deps
    const { path } = disk.place
    const lostBytes = disks.usedBytes(disk)
    if (!lost)
      throw refused(
        advise`${path} is ${stateWords[disk.state]}, so nothing can be moved from it; ${diskAdvice.reconnectOrAbandon(path)}`,
      )

    for await (const blocks of blocksOn(this.#deps, disk)) {
      await catalog.change(() => {
        for (const { key } of blocks) {
          // The disk may have come back meanwhile, or the block may have been rebuilt.
          const isReadable = catalog.has(key)
          if (!isReadable) catalog.lose(key)
        }
      })
    }

    if (disks.usedBytes(disk) > 0) throw refused(`${path} has come back; run this again to move its blocks`)
    await disks.change((registry) => registryWithout(disks, disk, registry))
    return { path, movedBytes: 0, lostBytes }
  }

  /** Empties a disk in the background. An unexpected error cancels the removal, but a shutdown or refusal does not. */
  #start(disk: StoreDisk): RunningRemoval {
    const { disks, log, signal } = this.#deps
    const listeners = new Set<Reporting>()
    const { path, tag } = disk.place

    const cancelIfUnexpected = async (error: unknown): Promise<never> => {
      if (signal.aborted || codeOf(error) === 'DISK_REFUSED') throw error
      log.warn(`the disk ${path} was not removed: ${sentenceOf(error)}`)
      await disks.change((registry) => withoutRemoval(registry, tag))
      throw error
    }
    const markEnded = (): void => {
      this.#running = undefined
    }

    const done = this.#empty(disk, listeners).catch(cancelIfUnexpected).finally(markEnded)
    done.catch(handledElsewhere)
    this.#running = { disk, done, listeners }
    return this.#running
  }

  async #empty(disk: StoreDisk, listeners: ReadonlySet<Reporting>): Promise<Removed> {
    const { disks, clock, alone, signal } = this.#deps
    const hasBlocks = (): boolean => disks.usedBytes(disk) + disk.pendingBytes > 0
    const removed = { path: disk.place.path, movedBytes: 0, lostBytes: 0 }

    // First adopt the files that the catalog does not list, so that they are moved too. One may be a block's only copy.
    await this.adoptFiles(disk)

    while (!isStaying(disks, disk) && hasBlocks()) {
      await this.#moveListedBlocks(disk, removed, listeners)

      // Wait for writers that chose this disk before the removal began.
      if (hasBlocks()) await sleep(clock, storeTimes.diskWritersMs, signal)
    }

    if (disk === disks.home) await alone(() => tidyClones(this.#deps, { signal }))
    // Dropping the disk erases the marker file that identifies it as part of this store. Serialize with `add`, so that
    // this cannot happen while the same disk is being added again.
    await this.#inTurn(() => this.#drop(disk, removed))
    return removed
  }

  /** Goes through the catalog once, and moves the blocks that it lists on the disk. */
  async #moveListedBlocks(disk: StoreDisk, removed: Removed, listeners: ReadonlySet<Reporting>): Promise<void> {
    const { disks, alone } = this.#deps
    this.#requireRemoving(disk)

    for await (const blocks of blocksOn(this.#deps, disk)) {
      for (const batch of inBatches(blocks)) {
        this.#requireRemoving(disk)
        if (isStaying(disks, disk)) break

        await alone(() => moveBatch(this.#deps, batch, removed))
        reportProgress(listeners, { movedBytes: removed.movedBytes, leftBytes: disks.usedBytes(disk) })
      }
    }
  }

  async #drop(disk: StoreDisk, { lostBytes }: Removed): Promise<void> {
    const { disks, host, log, alone } = this.#deps
    // No collection may adopt a file on the disk between the final check and its removal from the registry.
    await alone(() =>
      disks.change((registry) => {
        this.#requireRemoving(disk)
        if (disk !== disks.home && disks.usedBytes(disk) > 0)
          throw refused(`${disk.place.path} received new blocks while it was being removed; try again`)
        return registryWithout(disks, disk, registry)
      }),
    )

    // If some blocks were unreadable, leave the files so that the user can try to rescue them.
    if (disk === disks.home || lostBytes > 0) return
    await host
      .erase(disk.place)
      .catch((error) =>
        log.warn(`could not delete potluck's files from the removed disk ${disk.place.path}: ${sentenceOf(error)}`),
      )
  }

  #requireRemoving({ place, isReadable, state }: StoreDisk): void {
    const { disks, signal } = this.#deps
    signal.throwIfAborted()
    if (disks.registry.removing !== place.tag) throw refused(`${place.path} was added again, which cancels its removal`)
    if (!isReadable) throw refused(`${place.path} is ${stateWords[state]}; its removal continues when it is back`)
  }
}

function reportProgress(
  listeners: Iterable<Reporting>,
  { movedBytes, leftBytes }: { movedBytes: number; leftBytes: number },
): void {
  const total = movedBytes + leftBytes
  for (const { onProgress } of listeners) onProgress?.({ phase: 'copying', done: movedBytes, total, unit: 'bytes' })
}

// Starts a peer's background work, and closes its components in the right order: running operations end before the
// online part closes, and the store closes last.
import { sleep } from '../../../base/clock.ts'
import { abandoned } from '../../../base/failures.ts'
import { Scope } from '../../../base/scope.ts'
import { runWorkers } from '../../../base/worker.ts'
import { times } from '../../../core/times.ts'
import { Lifecycle as BucketLifecycle } from '../../buckets/lifecycle.ts'
import type { Rpc } from '../../kubo/rpc.ts'
import type { PeerParts } from './parts.ts'

export class Lifetime {
  /** Resolves when the peer has ended by itself, with the reason. */
  readonly ended: Promise<Error>
  readonly #parts: PeerParts
  readonly #scope = new Scope()

  /** `opened` holds the store and the home directory's lock. */
  constructor(parts: PeerParts, opened: Scope) {
    this.#parts = parts

    // These close in reverse order, after everything that `goOnline` adds.
    this.#scope.use(opened)
    this.#scope.use(parts.ports.servedContent)
    this.#scope.use(parts.lifecycle)
    this.#scope.use(parts.monitor)
    this.#scope.use(parts.thumbnails)
    this.#scope.defer(() => parts.operations.stop())
    this.#scope.defer(() => parts.ports.servedContent.stop())
    // The operations wait for their commits, which without a majority would last until their deadline.
    this.#scope.defer(() => parts.state.online()?.objects?.abortCommits())
    this.#scope.use(parts.devices)
    this.#scope.use(parts.mounts)

    this.ended = parts.ports.store.homeGone.then((error) => this.#end(error))
  }

  async goOnline(rpc: Rpc): Promise<void> {
    const { lifecycle, replacements, namedPins, localRepair, publicNames, publishing, tickets, mounts } = this.#parts

    await lifecycle.open()
    await lifecycle.finishJoin()

    this.#runWorkers()
    for (const worker of [replacements.pending, namedPins.pending, localRepair])
      this.#scope.defer(lifecycle.follow((online) => worker.follow(online)))

    await this.#scope.use(rpc).resume()
    publicNames.start(this.#scope)
    await publishing.start(this.#scope)
    await tickets.start(this.#scope)
    this.#parts.nameFollows.start(this.#scope)
    mounts.resume()
  }

  close(): Promise<void> {
    const { failures } = this.#parts.ports.log
    if (failures) failures.isStopping = true

    return this.#scope.close()
  }

  #runWorkers(): void {
    const { ports, state, activities, links, overview, uploads, thumbnails, replacements, namedPins, monitor } =
      this.#parts
    const { clock, log } = ports

    const bucketLifecycle = new BucketLifecycle({ uploads, objects: () => state.online()?.objects, clock, log })
    const workers = [
      activities,
      links,
      overview,
      uploads,
      thumbnails,
      bucketLifecycle,
      replacements.pending,
      namedPins.pending,
      this.#parts.localExpiry,
      this.#parts.localRepair,
      ...monitor.workers,
    ]

    runWorkers(this.#scope, { clock, log, activity: activities.cluster }, workers)
  }

  /** Stops the peer when its home directory is gone, so that others stop relying on it. Errors on close are ignored. */
  async #end(why: Error): Promise<Error> {
    const { ports, operations } = this.#parts

    ports.log.warn(why.message)
    await operations.stop(why)

    // Wait up to `stopMs` for the peer to close. Meanwhile, clients with pending requests can receive the error.
    await Promise.race([this.close().catch(abandoned), sleep(ports.clock, times.stopMs)])
    return why
  }
}

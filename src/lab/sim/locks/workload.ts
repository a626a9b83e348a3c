// Users who lock the objects of a bucket or the snapshots of a folder, and try to delete and purge them, while clocks
// are wrong. attack.ts then takes over an admin's machine, and checks that the locks hold.

import { dayMs } from '../../../base/quantities.ts'
import { Block, codecs } from '../../../core/block.ts'
import { onBucket, putObject } from '../buckets/client.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { Shape, Stage } from '../peer/stage.ts'
import type { Workload } from '../peer/users.ts'
import { pick } from '../random.ts'

export const name = 'locked'
export const lockMs = 40 * dayMs

export class LocksWorkload implements Workload {
  readonly stage: Stage
  readonly options: NonNullable<Shape['locks']>
  /** Acknowledged locks. `skippedMs`: the time that the run had skipped when the lock was set. */
  readonly locked: { path: string; block: Block; skippedMs: number }[] = []
  #count = 0

  constructor(stage: Stage, options: NonNullable<Shape['locks']>) {
    this.stage = stage
    this.options = options
  }

  async prepare(first: Peer): Promise<void> {
    const program = programOf(first)
    const { kind, hasRoles } = this.options
    const others = this.stage.cluster.peers.slice(1)
    if (hasRoles) await program.peer.role(others.at(-1)!.peer, 'member')

    await program.peer.folders.create(name, { keepMs: dayMs, private: kind === 'private' })
    if (kind === 'private') {
      for (const { peer } of others) await program.peer.folders.grant(name, peer)
    }

    if (kind === 'bucket') {
      const defaultRetention = { mode: 'COMPLIANCE', unit: 'Days', count: lockMs / dayMs } as const
      await onBucket(program, { bucket: name }, (bucket) =>
        bucket.configure({ versioning: 'Enabled', hasLock: true, defaultRetention }),
      )
    }
  }

  step(awake: readonly Peer[]): void {
    const { random, users, cluster } = this.stage
    // The last machine only stores copies, and never writes.
    const writers = awake.filter((peer) => peer !== cluster.peers.at(-1))
    if (writers.length === 0) return

    const peer = pick(random, writers)
    if (this.locked.length === 0 || random.unit() < 0.6) {
      void this.lock(peer)
      return
    }

    const { path } = pick(random, this.locked)
    void users.call(peer, `deletes and purges ${path}`, async ({ folders }, options) => {
      await folders.delete(name, path, options)
      await folders.purge(name, path, options)
    })
  }

  async lock(peer: Peer): Promise<void> {
    const path = `f${++this.#count}`
    const { skippedMs } = this.stage.cluster
    const length = pick(this.stage.random, [300, 20_000])
    const block = Block.of(codecs.raw, Buffer.from(`${path} `.padEnd(length, '.')))

    const isDone = await this.stage.users.run(peer, `locks ${path}`, async (program) => {
      if (this.options.kind === 'bucket') return await putObject(program, { bucket: name }, path, block.bytes)

      await program.put({ name }, path, block.bytes)
      const untilMs = Math.round(peer.run!.clock.nowMs()) + lockMs
      await program.call(({ folders }, options) => folders.snapshot(name, path, { ...options, lockMs: untilMs }))
    })
    if (isDone) this.locked.push({ path, block, skippedMs })
  }
}

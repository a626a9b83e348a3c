// Publishes this machine's head for a folder: which state it has, and what its disk lacks.
import type { CID } from 'multiformats/cid'
import type { StepResult, Worker } from '../base/worker.ts'
import { times } from '../core/times.ts'
import { writerPrefix } from './map/entries.ts'
import type { OpenFolder, OpenFolderDeps } from './open-folder.ts'

export class HeadPublisher implements Worker {
  readonly name: string
  readonly #deps: OpenFolderDeps
  readonly #folder: OpenFolder
  #told = ''
  #toldRoot: CID | undefined
  /** Since when it has had something to tell that can wait. */
  #waitingSinceMs: number | undefined
  #wake = () => {}

  constructor(deps: OpenFolderDeps, folder: OpenFolder) {
    this.name = `telling of folder ${folder.options.name}`
    this.#deps = deps
    this.#folder = folder
    folder.state.onChange(() => this.#wake())
  }

  onWork(wake: () => void): void {
    this.#wake = wake
  }

  status(): string {
    return this.#told === '' ? 'nothing has been told yet' : 'the others are told of every change'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { state, options, disk } = this.#folder
    const { records, membership, clock } = this.#deps
    const root = state.cid
    const on = disk.status()
    const { files, bytes, why } = on.missing
    const trouble = on.why ?? on.failure
    const replica = this.#folder.replication.head()
    // Once a day anyway: versions are forgotten only while others say that it is as late as this machine believes.
    const day = Math.floor(clock.nowMs() / times.folderForgetEveryMs)
    const now = JSON.stringify([root?.toString(), files, bytes, why, trouble, replica, day])
    // What is in it is nobody's business in a cluster that does not know it.
    if (root && now !== this.#told && this.#folder.isKnown) {
      const waitMs = this.#waitMs(root)
      if (waitMs > 0) return { next: 'later', delayMs: waitMs }
      const machine = writerPrefix(this.#deps.machine())
      const atMs = Math.max(0, Math.round(clock.nowMs()))
      const head = { root, machine, atMs, files, bytes, why, trouble, ...replica }
      await records.tell(options.id, { peer: membership.self, ...head }, { signal })
      this.#told = now
      this.#toldRoot = root
    }
    this.#waitingSinceMs = undefined
    return { next: 'later', delayMs: times.folderEchoMs }
  }

  /** A state that nobody has told of does not wait. */
  #waitMs(root: CID): number {
    const isKnown = [this.#toldRoot, ...this.#folder.others.map((head) => head.root)].some((told) => told?.equals(root))
    if (!isKnown) return 0
    const nowMs = this.#deps.clock.monotonicMs()
    this.#waitingSinceMs ??= nowMs
    return this.#waitingSinceMs + times.folderEchoMs - nowMs
  }
}

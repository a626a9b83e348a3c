// Follows the heads that other machines publish for a folder, and merges their states into this machine's.
import { sentenceOf } from '../base/errors.ts'
import type { StepResult, Worker } from '../base/worker.ts'
import type { PeerId } from '../core/peer.ts'
import { times } from '../core/times.ts'
import type { OpenFolder, OpenFolderDeps } from './open-folder.ts'
import type { Head } from './records.ts'

export class HeadSubscriber implements Worker {
  readonly name: string
  readonly #deps: OpenFolderDeps
  readonly #folder: OpenFolder
  readonly #heads: Map<PeerId, Head>
  readonly #ids: ReadonlySet<string>
  /** By machine, the state that was taken in last. */
  readonly #joined = new Map<PeerId, string>()
  #keptAtMs = Number.NEGATIVE_INFINITY
  #isAskDue = false
  #askedAtMs = Number.NEGATIVE_INFINITY
  #failure: string | undefined
  #wake = () => {}

  constructor(deps: OpenFolderDeps, folder: OpenFolder, heads: Map<PeerId, Head>, ids: ReadonlySet<string>) {
    this.name = `hearing of folder ${folder.options.name}`
    this.#deps = deps
    this.#folder = folder
    this.#heads = heads
    this.#ids = ids
  }

  onWork(wake: () => void): void {
    this.#wake = wake
  }

  status(): string {
    return this.#failure ?? `knows what ${this.#joined.size} other machines have told`
  }

  /** Who has closed the folder says nothing of it: what comes from now on is not there. */
  heard(peer: PeerId, head: Head | undefined): void {
    if (peer === this.#deps.membership.self) return
    if (head) this.#heads.set(peer, head)
    else this.#heads.delete(peer)
    if (!this.#folder.options.isPaused) this.#wake()
  }

  askSoon(): void {
    this.#isAskDue = true
    this.#wake()
  }

  async ask(signal: AbortSignal): Promise<void> {
    const { records } = this.#deps
    const silent = new Set(this.#heads.keys())
    for (const id of this.#ids)
      for (const head of await records.heads(id, { signal })) {
        silent.delete(head.peer)
        this.heard(head.peer, head)
      }
    // Who cannot be asked now may have it open all the same.
    for (const peer of silent)
      for (const id of this.#ids) if (await records.hasClosed(id, peer, { signal })) this.heard(peer, undefined)
    await this.#folder.retention.refresh(this.#ids, { signal })
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { arrival, state, options } = this.#folder
    if (options.isPaused) {
      await this.ask(signal)
      return { next: 'later', delayMs: times.folderHeadsEveryMs }
    }
    const result = await this.#joinAll(signal)
    if (arrival.isComplete) return result
    const isExpected =
      this.#folder.others.length > 0 || (await this.#deps.records.kept(this.#ids, { signal })).length > 0
    if (arrival.afterRound({ hasState: state.cid !== undefined, isExpected })) return result
    this.#isAskDue = true
    this.#keptAtMs = Number.NEGATIVE_INFINITY
    return { next: 'later', delayMs: isExpected ? times.folderAgainMs : times.folderFirstStateMs }
  }

  async #joinAll(signal: AbortSignal): Promise<StepResult> {
    const { clock, log, membership } = this.#deps
    // News may have been missed: while somebody seems to lack something it is asked more often.
    const isCalm = () =>
      this.#folder.others.every(({ root, files }) => files === 0 && `${root}` === this.#folder.state.root)
    if (
      this.#isAskDue ||
      clock.monotonicMs() - this.#askedAtMs >= (isCalm() ? times.folderHeadsEveryMs : times.folderAgainMs)
    ) {
      this.#isAskDue = false
      await this.ask(signal)
      this.#askedAtMs = clock.monotonicMs()
    }
    this.#failure = undefined
    const isAway = (peer: PeerId) => membership.member(peer)?.liveness !== 'alive'
    const heads = [...this.#heads.values()].sort((a, b) => Number(isAway(a.peer)) - Number(isAway(b.peer)))
    for (const { peer, root, machine } of heads) {
      // The search for an absent machine's state is slow, and the first scan need not wait for it.
      if (isAway(peer) && this.#folder.state.cid) this.#folder.arrival.complete()
      if (this.#joined.get(peer) === root.toString()) continue
      try {
        await this.#folder.state.join(root, { signal })
        this.#joined.set(peer, root.toString())
      } catch (error) {
        signal.throwIfAborted()
        this.#failure = `what ${machine} has told cannot be had now: ${sentenceOf(error)}`
        log.debug(this.#failure)
      }
    }
    if (this.#failure || this.#heads.size === 0) await this.#joinKept(signal)
    return { next: 'later', delayMs: this.#failure || !isCalm() ? times.folderAgainMs : times.folderHeadsEveryMs }
  }

  /** A machine may be lost with its last change, or all have closed the folder: what members keep of it is there all the same. */
  async #joinKept(signal: AbortSignal): Promise<void> {
    const { records, clock, log } = this.#deps
    // Each that nobody has takes as long as a search, and news wait meanwhile.
    if (clock.monotonicMs() - this.#keptAtMs < times.folderHeadsEveryMs) return
    for (const root of await records.kept(this.#ids, { signal }))
      await this.#folder.state.join(root, { signal }).catch((error: unknown) => {
        signal.throwIfAborted()
        log.debug(`what members keep of a folder cannot be had now: ${sentenceOf(error)}`)
      })
    this.#keptAtMs = clock.monotonicMs()
  }
}

// What every command gets: the home, the output, the signal that ends it (SIGINT, SIGTERM or `--timeout`), and a peer: the
// running one if there is one, else, for commands that only need the store, the store itself.

import { existsSync } from 'node:fs'
import type { Peer } from '../api/operations.ts'
import { sleep, systemClock } from '../base/clock.ts'
import { BaseError, codeOf } from '../base/errors.ts'
import { leave } from '../base/leave.ts'
import { times } from '../core/times.ts'
import { parseTime } from '../core/units.ts'
import { exitCodes, NodeError } from '../home/errors.ts'
import { Home, homePath } from '../home/home.ts'
import { isTaken } from '../home/lock.ts'
import { countBuffersAsHeap } from '../node/heap.ts'
import { loaded } from './loaded.ts'
import { Output } from './output.ts'
import { noPeer, remotePeer } from './remote-peer.ts'
import { scratchHome } from './scratch-home.ts'

/** Flags that every command takes. */
export interface GlobalOptions {
  home?: string
  json?: boolean
  quiet?: boolean
  verbose?: boolean
  timeout?: string
}

/** Signal reason when the user pressed Ctrl-C. */
export class Interrupted extends Error {
  constructor(signal: string) {
    super(`stopped by ${signal}`)
  }
}

const startingPollMs = 100

export class Context {
  readonly home: Home
  readonly output: Output
  readonly signal: AbortSignal
  #scratch: ReturnType<typeof scratchHome> | undefined
  #timeout: { limitMs: number; cancel: () => void; abort: () => void } | undefined
  isHomeMissing = false

  constructor(options: GlobalOptions) {
    this.home = new Home(homePath(options.home, process.env))
    this.output = new Output({ json: false, quiet: false, verbose: false, ...options })
    const controller = new AbortController()
    this.signal = controller.signal
    let abortedMs = 0
    for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGBREAK'] as const) {
      process.on(name, () => {
        // A terminal and a launcher may both pass on one Ctrl-C; a later one is from somebody who will not wait.
        if (controller.signal.aborted && systemClock.monotonicMs() - abortedMs > 500) leave(exitCodes.interrupted)
        if (!controller.signal.aborted) abortedMs = systemClock.monotonicMs()
        controller.abort(new Interrupted(name))
      })
    }
    if (options.timeout !== undefined) {
      const limitMs = parseTime(options.timeout)
      const late = (): void => {
        const message = [`not done after ${options.timeout}`, this.output.lastProgress].filter(Boolean).join(': ')
        controller.abort(new BaseError('TIMED_OUT', message, { retryable: true }))
      }
      this.#timeout = { limitMs, cancel: systemClock.timer(limitMs, late), abort: late }
    }
  }

  /** Returns `--timeout` for a peer that applies it itself. The signal then aborts only if that peer does not answer. */
  delegateTimeout(): number | undefined {
    if (!this.#timeout) return undefined
    const { limitMs, cancel, abort } = this.#timeout
    cancel()
    systemClock.timer(limitMs + times.catchUpMs, abort)
    return Math.round(limitMs)
  }

  /** The running peer. Throws NO_PEER. */
  async runningPeer(): Promise<Peer> {
    const running = await this.#running()
    if (running) return running
    this.isHomeMissing = await this.home.isMissing()
    throw new NodeError('NO_PEER', noPeer)
  }

  /** Like `anyPeer`, for a command that stores nothing: a missing home reads as empty and is not created. */
  async readingPeer(doing: string): Promise<Peer> {
    this.isHomeMissing = await this.home.isMissing()
    if (this.isHomeMissing) this.#scratch ??= scratchHome()
    return await this.anyPeer(doing)
  }

  /** Set once the command has found no home at a path that the user chose. */
  get missingHomeNote(): string | undefined {
    if (!this.isHomeMissing || this.home.path === homePath(undefined, {})) return undefined
    return `there is no potluck home at ${this.home.path}; check --home and POTLUCK_HOME`
  }

  [Symbol.dispose](): void {
    this.#scratch?.[Symbol.dispose]()
  }

  /** The running peer, or the store of this home. `doing` names the command for others that want the home meanwhile. */
  async anyPeer(doing: string): Promise<Peer> {
    const running = await this.#running()
    if (running) return running
    const { openPeer } = await import('../operations/open.ts')
    countBuffersAsHeap()
    try {
      const home = this.#scratch?.home ?? this.home
      return await openPeer({ home, online: false, doing, hasDesktop: true, signal: this.signal })
    } catch (error) {
      // It has begun to start since.
      const begun = codeOf(error) === 'ALREADY_RUNNING' ? await this.#running() : undefined
      if (begun) return begun
      throw error
    }
  }

  /** One that is starting is waited for. */
  async #running(): Promise<Peer | undefined> {
    const untilMs = systemClock.monotonicMs() + times.apiAnswerMs
    for (;;) {
      const peer = await this.#answering()
      if (peer || systemClock.monotonicMs() >= untilMs || !(await isTaken(this.home))) return peer
      await sleep(systemClock, startingPollMs, this.signal)
    }
  }

  async #answering(): Promise<Peer | undefined> {
    // Without a home there is nothing to ask, and asking must not make one.
    if (!existsSync(this.home.path)) return undefined
    const api = await this.home.readApi()
    if (!api) return undefined
    const remote = remotePeer(api)
    if (!(await remote.answers({ signal: this.signal }))) return undefined
    // A peer of an older release knows none.
    const names = await remote.machines({ signal: this.signal }).catch(() => ({}))
    this.output.names = new Map(Object.entries(names))
    loaded()
    return remote
  }
}

// What every command gets: the home, the output, the signal that ends it (SIGINT, SIGTERM or `--timeout`), and a peer: the
// running one if there is one, else, for commands that only need the store, the store itself.

import { join } from 'node:path'
import type { Peer } from '../api/operations.ts'
import { systemClock } from '../base/clock.ts'
import { BaseError, codeOf } from '../base/errors.ts'
import { leave } from '../base/exit.ts'
import { systemRandom } from '../base/random.ts'
import { shellWord } from '../base/shell-word.ts'
import { times } from '../core/times.ts'
import { parseTime } from '../core/units.ts'
import { exitCodes, NodeError } from '../peer/home/errors.ts'
import { Home, homePath } from '../peer/home/home.ts'
import { isTaken } from '../peer/home/lock.ts'
import { version } from '../peer/home/version.ts'
import { countBuffersAsHeap } from '../peer/node/heap.ts'
import { Autostart } from '../peer/autostart/autostart.ts'
import { sudoUser } from '../peer/autostart/owners.ts'
import { noPeer, remotePeer } from '../peer/http-client/remote-peer.ts'
import { runningPeerOf } from '../peer/http-client/running-peer.ts'
import { loaded } from './loaded.ts'
import { Output } from './output.ts'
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

const byHand = "'potluck start'"

export class Context {
  /** A command may go on with another one: that of the user who ran sudo, or a friend's second home. */
  home: Home
  /** By `--home` or POTLUCK_HOME. */
  readonly #isHomeChosen: boolean
  readonly output: Output
  readonly signal: AbortSignal
  #scratch: ReturnType<typeof scratchHome> | undefined
  #timeout: { limitMs: number; cancel: () => void; abort: () => void } | undefined
  isHomeMissing = false

  constructor(options: GlobalOptions) {
    this.home = new Home(homePath(options.home, process.env))
    this.#isHomeChosen = (options.home ?? process.env.POTLUCK_HOME) !== undefined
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

  get autostart(): Autostart {
    return new Autostart({ home: this.home, random: systemRandom })
  }

  /** Under sudo the default home is root's. If root has none, the user's is meant. */
  async #homeOfSudoUser(): Promise<Home | undefined> {
    const user = !this.#isHomeChosen && sudoUser()
    if (!user || !(await this.home.isMissing()) || (await this.autostart.installed())) return undefined
    return new Home(join(user.userHome, '.potluck'))
  }

  async useHomeOfSudoUser(): Promise<void> {
    this.home = (await this.#homeOfSudoUser()) ?? this.home
  }

  /** Keeps root from opening a home whose system service runs as a user, and from making a second one beside it. */
  async requireOwner(): Promise<void> {
    if (process.getuid?.() !== 0) return
    const home = (await this.#homeOfSudoUser()) ?? this.home
    const autostart = new Autostart({ home, random: systemRandom })
    const owner = (await autostart.installed()) && (await autostart.otherOwner())
    if (owner)
      throw new NodeError(
        'REQUEST_INVALID',
        `the service of ${home.path} runs as ${owner.name}: run this as that user, without sudo`,
      )
  }

  /** How the user addresses this home. */
  get command(): string {
    return this.home.path === homePath(undefined, process.env)
      ? 'potluck'
      : `potluck --home ${shellWord(this.home.path)}`
  }

  /** Undefined unless a service is installed for this home. */
  async serviceCommand(verb: 'start' | 'restart'): Promise<string | undefined> {
    const service = await this.autostart.installed()
    if (service?.runsAsRoot && (process.getuid?.() !== 0 || sudoUser()))
      return `sudo potluck --home ${shellWord(this.home.path)} service ${verb}`
    return service && `${this.command} service ${verb}`
  }

  /** Where a service is installed, advises that in place of a peer that would end with its terminal. */
  async advised(text: string, verb: 'start' | 'restart' = 'start'): Promise<string> {
    const command = text.includes(byHand) && (await this.serviceCommand(verb))
    const advice = command ? text.replaceAll(byHand, () => `'${command}'`) : text
    // For a friend's second home, these would go to the first.
    return /-friend\d*$/.test(this.home.path)
      ? advice.replace(
          /'potluck(?= (start|doctor|status|join|leave|config|disk|verify|gc)\b[^']*'(?! there| on (that|an?) ))/g,
          () => `'${this.command}`,
        )
      : advice
  }

  /** An upgrade does not restart the peer. `running` saves asking it for its version. */
  async warnOfOlderPeer(running?: string): Promise<void> {
    const api = running === undefined && (await isTaken(this.home)) && (await this.home.readApi())
    const theirs = api
      ? await remotePeer(api)
          .version({ signal: this.signal })
          .catch(() => undefined)
      : running
    if (theirs === undefined || theirs === version || theirs.localeCompare(version, 'en', { numeric: true }) > 0) return
    const command = await this.serviceCommand('restart')
    this.output.say(
      `the running peer (${theirs}) is older than the installed program (${version}): ${command ? `run '${command}'` : 'restart it'}`,
    )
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
  async anyPeer(doing: string, { online = false } = {}): Promise<Peer> {
    const running = await this.#running()
    if (running) return running
    await this.requireOwner()
    const { openPeer } = await import('../peer/operations/open.ts')
    countBuffersAsHeap()
    try {
      const home = this.#scratch?.home ?? this.home
      return await openPeer({ home, online, doing, hasDesktop: true, signal: this.signal })
    } catch (error) {
      // It has begun to start since.
      const begun = codeOf(error) === 'ALREADY_RUNNING' ? await this.#running() : undefined
      if (begun) return begun
      throw error
    }
  }

  async #running(): Promise<Peer | undefined> {
    const remote = await runningPeerOf(this.home, { signal: this.signal })
    if (!remote) return undefined
    // A peer of an older release knows none.
    const names = await remote.machines({ signal: this.signal }).catch(() => ({}))
    this.output.names = new Map(Object.entries(names))
    loaded()
    return remote
  }
}

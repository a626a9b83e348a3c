// The context of every command: the home directory, the output, an abort signal (SIGINT, SIGTERM or `--timeout`), and a
// peer. That is the running peer if there is one. Otherwise, commands that need only the store open it directly.

import { join } from 'node:path'
import * as commands from '../advice/commands.ts'
import type { Peer } from '../api/operations.ts'
import { systemClock } from '../base/clock.ts'
import { BaseError, codeOf } from '../base/errors.ts'
import { exitProcess } from '../base/exit.ts'
import type { Log } from '../base/log.ts'
import { systemRandom } from '../base/random.ts'
import { times } from '../core/times.ts'
import { parseTime } from '../core/units.ts'
import { Autostart } from '../peer/autostart/autostart.ts'
import { sudoUser } from '../peer/autostart/owners.ts'
import { exitCodes, NodeError } from '../peer/home/errors.ts'
import { Home, homePath } from '../peer/home/home.ts'
import { isTaken } from '../peer/home/lock.ts'
import { isOlderVersion, version } from '../peer/home/version.ts'
import { noPeer, remotePeer } from '../peer/http-client/remote-peer.ts'
import { runningPeerOf } from '../peer/http-client/running-peer.ts'
import { loaded } from './loaded.ts'
import { discardNativeMessages } from './native-messages.ts'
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

/** The abort reason when a command is stopped on purpose, as by Ctrl-C, SIGTERM or `potluck stop`. */
export class Interrupted extends Error {
  constructor(signal: string) {
    super(`stopped by ${signal}`)
  }
}

const startByHand = `'${commands.start()}'`

/**
 * Matches the `'potluck` of a quoted command that acts on this machine. Commands followed by "there" or "on that ..."
 * are meant for another machine, and do not match.
 */
const commandForThisMachine =
  /'potluck(?= (start|doctor|status|join|leave|config|disk|verify|gc)\b[^']*'(?! there| on (that|an?) ))/g

/**
 * A terminal and a launcher may both deliver the same Ctrl-C. Only a signal that comes more than this long after the
 * first forces an immediate exit.
 */
const repeatedSignalMs = 500

function abortOnSignals(controller: AbortController): void {
  let abortedMs = 0

  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGBREAK'] as const) {
    process.on(name, () => {
      if (!controller.signal.aborted) abortedMs = systemClock.monotonicMs()
      else if (systemClock.monotonicMs() - abortedMs > repeatedSignalMs) exitProcess(exitCodes.interrupted)

      controller.abort(new Interrupted(name))
    })
  }
}

export class Context {
  /** A command may replace this with the home directory of the user who ran sudo, or with one for a friend's copies. */
  home: Home
  /** True if `--home` or POTLUCK_HOME was given. */
  readonly #isHomeChosen: boolean
  readonly output: Output
  readonly signal: AbortSignal
  /** The temporary home directory that `readingPeer` uses in place of a missing one. */
  #scratch: ReturnType<typeof scratchHome> | undefined
  #timeout: { limitMs: number; cancel: () => void; abort: () => void } | undefined
  isHomeMissing = false

  constructor(options: GlobalOptions) {
    this.home = new Home(homePath(options.home, process.env))
    this.#isHomeChosen = (options.home ?? process.env.POTLUCK_HOME) !== undefined
    this.output = new Output({ json: false, quiet: false, verbose: false, ...options })

    const controller = new AbortController()
    this.signal = controller.signal
    abortOnSignals(controller)

    if (options.timeout !== undefined) {
      const limitMs = parseTime(options.timeout)
      const abortAsTimedOut = (): void => {
        const message = [`not done after ${options.timeout}`, this.output.lastProgress].filter(Boolean).join(': ')
        controller.abort(new BaseError('TIMED_OUT', message, { retryable: true }))
      }
      this.#timeout = { limitMs, cancel: systemClock.timer(limitMs, abortAsTimedOut), abort: abortAsTimedOut }
    }
  }

  /**
   * Returns `--timeout` in milliseconds, for a command that lets the peer enforce it. Postpones the local timeout by
   * `times.catchUpMs`, so that it fires only if the peer does not answer.
   */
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

  /**
   * The home directory of the user who ran sudo, for use instead of root's. Undefined without sudo, if a home directory
   * was given explicitly, or if root's home directory exists or has a service installed.
   */
  async #homeOfSudoUser(): Promise<Home | undefined> {
    if (this.#isHomeChosen) return undefined

    const user = sudoUser()
    if (!user) return undefined

    const hasRootHome = !(await this.home.isMissing())
    if (hasRootHome || (await this.autostart.installed())) return undefined

    return new Home(join(user.userHome, '.potluck'))
  }

  async useHomeOfSudoUser(): Promise<void> {
    this.home = (await this.#homeOfSudoUser()) ?? this.home
  }

  /**
   * Throws if root runs the command for a home directory whose system service runs as another user. Root must neither
   * open that directory nor create a second one.
   */
  async requireOwner(): Promise<void> {
    if (process.getuid?.() !== 0) return

    const home = (await this.#homeOfSudoUser()) ?? this.home
    const autostart = new Autostart({ home, random: systemRandom })
    if (!(await autostart.installed())) return

    const owner = await autostart.otherOwner()
    if (owner)
      throw new NodeError(
        'REQUEST_INVALID',
        `the service of ${home.path} runs as ${owner.name}: run this as that user, without sudo`,
      )
  }

  /** The `--home` that suggested commands need; undefined for the default home directory. */
  get customHome(): string | undefined {
    return this.home.path === homePath(undefined, process.env) ? undefined : this.home.path
  }

  /** The command that starts or restarts the service of this home directory; undefined if none is installed. */
  async serviceCommand(verb: 'start' | 'restart'): Promise<string | undefined> {
    const service = await this.autostart.installed()
    const needsSudo = service?.runsAsRoot && (process.getuid?.() !== 0 || sudoUser())
    if (needsSudo) return `sudo ${commands.inHome(this.home.path, commands.service(verb))}`

    return service && commands.inHome(this.customHome, commands.service(verb))
  }

  /**
   * Adapts the commands that `text` suggests to this home directory. If a service is installed, suggests starting the
   * service instead of 'potluck start', because a peer started by hand stops when its terminal closes.
   */
  async adaptAdvice(text: string, verb: 'start' | 'restart' = 'start'): Promise<string> {
    const command = text.includes(startByHand) && (await this.serviceCommand(verb))
    const advice = command ? text.replaceAll(startByHand, () => `'${command}'`) : text

    // If this home directory keeps a friend's copies, add `--home` to the commands suggested for this machine. Without
    // it they would act on the user's own home directory.
    const keepsFriendsCopies = /-friend\d*$/.test(this.home.path)
    if (!keepsFriendsCopies) return advice
    return advice.replace(commandForThisMachine, () => `'${commands.program(this.customHome)}`)
  }

  /**
   * Warns if the running peer is older than this program, since an upgrade does not restart it. `running` is the peer's
   * version, if the caller knows it already.
   */
  async warnOfOlderPeer(running?: string): Promise<void> {
    const peerVersion = running ?? (await this.#runningVersion())
    if (peerVersion === undefined || !isOlderVersion(peerVersion, version)) return

    const command = await this.serviceCommand('restart')
    const advice = command ? `run '${command}'` : 'restart it'
    this.output.say(`the running peer (${peerVersion}) is older than the installed program (${version}): ${advice}`)
  }

  async #runningVersion(): Promise<string | undefined> {
    if (!(await isTaken(this.home))) return undefined

    const api = await this.home.readApi()
    if (!api) return undefined

    const answer = remotePeer(api).version({ signal: this.signal })
    // The version only serves a warning.
    return await answer.catch(() => undefined)
  }

  /** The running peer. Throws NO_PEER, and as `peerIfRunning` does. */
  async runningPeer(options: { ofAnyRelease?: boolean } = {}): Promise<Peer> {
    const running = await this.peerIfRunning(options)
    if (running) return running

    this.isHomeMissing = await this.home.isMissing()
    throw new NodeError('NO_PEER', noPeer)
  }

  /** Like `anyPeer`, for a command that stores nothing: a missing home directory reads as empty and is not created. */
  async readingPeer(doing: string): Promise<Peer> {
    this.isHomeMissing = await this.home.isMissing()
    if (this.isHomeMissing) this.#scratch ??= scratchHome()
    return await this.anyPeer(doing)
  }

  /** A hint to check the path, if the command has found no home directory at a non-default location. */
  get missingHomeNote(): string | undefined {
    if (!this.isHomeMissing || this.home.path === homePath(undefined, {})) return undefined
    return `there is no potluck home directory at ${this.home.path}; check --home and POTLUCK_HOME`
  }

  [Symbol.dispose](): void {
    this.#scratch?.[Symbol.dispose]()
  }

  /**
   * Returns the running peer, or else opens the home directory in this process. `doing` is the command's name, which is
   * shown to other processes that find the directory locked.
   */
  async anyPeer(
    doing: string,
    { online = false, log }: { online?: boolean; log?: Log | undefined } = {},
  ): Promise<Peer> {
    const running = await this.peerIfRunning()
    if (running) return running

    await this.requireOwner()
    const { openPeer } = await import('../peer/operations/open.ts')
    loaded()

    try {
      const home = this.#scratch?.home ?? this.home
      return await openPeer({ home, online, doing, ...(log && { log }), hasDesktop: true, signal: this.signal })
    } catch (error) {
      // A peer may have started since the check above.
      const startedMeanwhile = codeOf(error) === 'ALREADY_RUNNING' ? await this.peerIfRunning() : undefined
      if (startedMeanwhile) return startedMeanwhile
      throw error
    }
  }

  /** The running peer, if there is one. Throws PEER_OUTDATED, unless `ofAnyRelease` is set. */
  async peerIfRunning({ ofAnyRelease = false } = {}): Promise<Peer | undefined> {
    const remote = await runningPeerOf(this.home, { signal: this.signal })
    if (!remote) {
      // The command may now open the store itself. shortcut.ts has left this out, since a client does not need it.
      discardNativeMessages()
      return undefined
    }

    if (!ofAnyRelease) await remote.requireSupported({ signal: this.signal })

    // The names only serve the output, which shows IDs without them.
    const names = await remote.machines({ signal: this.signal }).catch(() => ({}))
    this.output.names = new Map(Object.entries(names))
    // The command needs no further modules, so the compiled code can be cached now.
    loaded()
    return remote
  }
}

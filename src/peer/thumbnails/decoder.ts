// Runs the child process that decodes pictures: starts it on demand under a memory limit, gives it one picture at a
// time, replaces it after any failure, and ends it when idle.
import { type ChildProcess, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { type Abortable, abortable, withDeadline } from '../../base/abort.ts'
import { type Clock, stayAwake } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { platform } from '../../base/platform.ts'
import { Turns } from '../../base/turns.ts'
import type { Greeting, Job, Outcome } from './decoder-process.js'
import { ThumbnailFailure } from './failure.ts'
import { thumbnailLimits } from './limits.ts'
import { type ThumbnailSize, thumbnailShapes } from './sizes.ts'

/** The formats that can be read, or why none can. */
export type DecoderSupport = { formats: string[] } | { why: string }

export interface DecoderOptions {
  script?: string
  limits?: Pick<typeof thumbnailLimits, 'memoryBytesMax' | 'pixelsMax' | 'decodeMs' | 'idleMs' | 'retryMs'>
}

// A shell wrapper for Linux. It disables core dumps, which would contain the picture, limits all private writable
// memory (RLIMIT_DATA), and makes the decoder the first process to be killed when the system runs out of memory.
const shellWrapper = 'ulimit -c 0; ulimit -d "$0"; echo 1000 >/proc/self/oom_score_adj; exec "$@"'

export class Decoder implements AsyncDisposable {
  readonly #clock: Clock
  readonly #script: string
  readonly #limits: NonNullable<DecoderOptions['limits']>
  readonly #turns = new Turns()
  #child: ChildProcess | undefined
  #support: { found: DecoderSupport; untilMs: number } | undefined
  #cancelIdle = (): void => {}

  constructor({ clock }: { clock: Clock }, { script, limits = thumbnailLimits }: DecoderOptions = {}) {
    this.#clock = clock
    this.#script = script ?? fileURLToPath(new URL('./decoder-process.js', import.meta.url))
    this.#limits = limits
  }

  /** The ID of the decoder process, while it runs. */
  get pid(): number | undefined {
    return this.#child?.pid
  }

  /** Which formats can be decoded. Starts the process to find out, unless the answer is cached. */
  async support(options: Abortable = {}): Promise<DecoderSupport> {
    // Check the cache again in the turn, since an earlier turn may have filled it.
    const find = async (): Promise<DecoderSupport> => this.#cachedSupport() ?? (await this.#start())
    return this.#cachedSupport() ?? (await abortable(this.#inTurn(options, find), options.signal))
  }

  /** Returns WebP. Once decoding begins it ignores the signal, so the outcome can be cached. Throws NO_THUMBNAIL. */
  decode(picture: Uint8Array, size: ThumbnailSize, options: Abortable = {}): Promise<Uint8Array> {
    return this.#inTurn(options, async () => {
      if (!this.#child) {
        const support = await this.#start()
        if ('why' in support) throw new ThumbnailFailure('unavailable')
      }

      const child = this.#child!
      child.send({ picture, shape: thumbnailShapes[size], pixelsMax: this.#limits.pixelsMax } satisfies Job, () => {})
      const outcome = await this.#reply<Outcome>(child)
      if (typeof outcome === 'object' && 'thumbnail' in outcome) return outcome.thumbnail

      // Replace the process after any failure, since a bad picture may have corrupted its state.
      this.#kill()
      throw new ThumbnailFailure(typeof outcome === 'object' ? outcome.failure : outcome)
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#kill()
    await this.#turns.run(async () => {
      this.#cancelIdle()
      this.#kill()
    })
  }

  #cachedSupport(): DecoderSupport | undefined {
    const support = this.#support
    const isCurrent = support && support.untilMs > this.#clock.monotonicMs()
    return isCurrent ? support.found : undefined
  }

  #inTurn<T>({ signal }: Abortable, work: () => Promise<T>): Promise<T> {
    return this.#turns.run(async () => {
      signal?.throwIfAborted()
      this.#cancelIdle()
      const allowSleep = stayAwake()

      try {
        return await work()
      } finally {
        allowSleep()
        if (this.#child) this.#cancelIdle = this.#clock.timer(this.#limits.idleMs, () => this.#kill())
      }
    })
  }

  async #start(): Promise<DecoderSupport> {
    const found = await this.#greeting()
    if ('why' in found) this.#kill()

    const untilMs = 'why' in found ? this.#clock.monotonicMs() + this.#limits.retryMs : Number.POSITIVE_INFINITY
    this.#support = { found, untilMs }
    return found
  }

  async #greeting(): Promise<DecoderSupport> {
    if (!existsSync(this.#script)) return { why: 'the single executable does not include the image library sharp' }

    const greeting = await this.#reply<Greeting>(this.#spawn())
    if (typeof greeting === 'string') return { why: 'the process that decodes pictures does not start' }
    if ('formats' in greeting) return greeting

    return { why: `the optional package sharp does not load (${greeting.loadError})` }
  }

  #spawn(): ChildProcess {
    const { memoryBytesMax } = this.#limits
    const node = [process.execPath, this.#script, String(memoryBytesMax)]
    const hasLimit = platform.hasLinuxCalls && existsSync('/bin/sh')
    const memoryKiBMax = String(memoryBytesMax >> 10)
    const [program, ...args] = hasLimit ? ['/bin/sh', '-c', shellWrapper, memoryKiBMax, ...node] : node

    // Without `--jitless`, V8 reserves 512 MB for compiled code, which would count against the memory limit.
    const env = { ...process.env, NODE_OPTIONS: '--jitless --v8-pool-size=1', UV_THREADPOOL_SIZE: '1' }
    const stdio = ['ignore', 'ignore', 'ignore', 'ipc'] as const
    const child = spawn(program!, args, { env, stdio: [...stdio], serialization: 'advanced', windowsHide: true })

    const forget = (): void => {
      if (this.#child === child) this.#child = undefined
    }
    this.#child = child.on('error', forget).on('disconnect', forget)
    child.unref()
    child.channel?.unref()

    return child
  }

  async #reply<T extends object>(child: ChildProcess): Promise<T | 'slow' | 'crashed'> {
    const { promise, resolve } = Promise.withResolvers<T | 'crashed'>()
    const crashed = (): void => resolve('crashed')
    child.on('message', resolve).on('disconnect', crashed).on('error', crashed)

    try {
      return await withDeadline(this.#clock, this.#limits.decodeMs, 'decoding', () => promise)
    } catch (error) {
      if (codeOf(error) === 'TIMED_OUT') return 'slow'
      throw error
    } finally {
      child.off('message', resolve).off('disconnect', crashed).off('error', crashed)
    }
  }

  #kill(): void {
    this.#child?.kill('SIGKILL')
    this.#child = undefined
  }
}

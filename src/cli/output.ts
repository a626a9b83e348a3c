// The output of commands. Results go to stdout: as text, or with `--json` as one document per line and nothing else.
// Messages and progress go to stderr: a bar on a terminal, an occasional plain line in a pipe, and with `--quiet` only
// errors and essential warnings. Control characters in text for people are escaped, because text from the network could
// otherwise control the terminal.
import type { SingleBar } from 'cli-progress'
import { systemClock } from '../base/clock.ts'
import { codeOf } from '../base/errors.ts'
import { exitProcess } from '../base/exit.ts'
import { useFallback } from '../base/failures.ts'
import type { Log } from '../base/log.ts'
import { diskError } from '../content/files/errors.ts'
import type { Progress } from '../core/progress.ts'
import { formatSize, formatTime } from '../core/units.ts'
import { withNames } from './machine-names.ts'

export interface OutputOptions {
  json: boolean
  quiet: boolean
  /** Show more detail, and peer IDs instead of machine names. */
  verbose: boolean
}

/** How often progress is printed as a plain line when stderr is not a terminal. */
const plainEveryMs = 5_000

/** Loaded when first needed: most commands draw no bar. */
let bars: typeof import('cli-progress') | undefined
let hasRequestedBars = false

/** Loading fails if potluck was upgraded meanwhile. The command then goes on without a bar. */
function requestBars(): void {
  if (hasRequestedBars) return

  hasRequestedBars = true
  import('cli-progress').then((loaded) => {
    bars = loaded.default
  }, useFallback)
}

export class Output {
  readonly #json: boolean
  readonly #quiet: boolean
  readonly isVerbose: boolean
  /** If set, it receives the messages of `say`, so that they have the format of the log around them. */
  messageLog: Pick<Log, 'info'> | undefined
  #names: ReadonlyMap<string, string> = new Map()
  #bar: SingleBar | undefined
  #phase: string | undefined
  #progress: Progress | undefined
  #hadTotal = false
  #phaseStartedMs = 0
  /** The amount that was done when the phase began. The rate counts only what came after. */
  #phaseStartDone = 0
  #plainAtMs = systemClock.monotonicMs()

  constructor(options: OutputOptions) {
    this.#json = options.json
    this.#quiet = options.quiet
    this.isVerbose = options.verbose
  }

  /** Machine names by peer ID. They replace the IDs in all later text output. */
  set names(names: ReadonlyMap<string, string>) {
    if (!this.isVerbose) this.#names = names
  }

  /** Inserts the names in advance, for text that will be encoded: a name may come with quotes. */
  named(text: string): string {
    return withNames(text, this.#names)
  }

  /** True if `result` prints bare values, which a script takes as they are. */
  get printsValues(): boolean {
    return !this.#json && !process.stdout.isTTY
  }

  /** Prints one result: `document` with `--json`, else `value` if given and stdout is not a terminal, else `text`. */
  async result(document: object, text: string, value?: string): Promise<void> {
    this.clear()
    if (this.#json) await writeOut(`${JSON.stringify(document)}\n`)
    else if (value !== undefined && this.printsValues) await writeOut(`${value}\n`)
    else await writeOut(`${this.#forTerminal(text)}\n`)
  }

  /** Writes raw content to stdout, with or without `--json`. */
  async bytes(bytes: Uint8Array): Promise<void> {
    await writeOut(bytes)
  }

  /** Prints a message on stderr, unless `--quiet` is set. */
  say(sentence: string): void {
    if (this.messageLog) this.messageLog.info(sentence)
    else this.logLine(sentence)
  }

  /** Prints a formatted line of the log on stderr, unless `--quiet` is set. */
  logLine(line: string): void {
    if (!this.#quiet) this.warn(line)
  }

  /** Prints a message even with `--quiet`, such as one that the user needs to answer a question. */
  warn(sentence: string): void {
    this.clear()
    process.stderr.write(`${this.#forTerminal(sentence)}\n`)
  }

  /** Prints an error, even with `--quiet`. */
  fail(sentence: string, code: string, details?: object): void {
    this.clear()
    const document = { error: { code, message: sentence, ...details } }
    process.stderr.write(this.#json ? `${JSON.stringify(document)}\n` : `potluck: ${this.#forTerminal(sentence)}\n`)
  }

  readonly progress = (progress: Progress): void => {
    this.#progress = progress
    if (this.#quiet || this.#json) return

    const nowMs = systemClock.monotonicMs()
    this.#notePhase(progress, nowMs)

    if (process.stderr.isTTY) this.#draw(progress, nowMs)
    else this.#printIfDue(progress, nowMs)
  }

  /** Removes a bar that no longer fits: when the total appears or disappears, and when a new phase begins. */
  #notePhase({ phase, done, total }: Progress, nowMs: number): void {
    const hasTotal = total !== undefined
    if (hasTotal !== this.#hadTotal) this.clear()
    this.#hadTotal = hasTotal

    if (phase === this.#phase) return
    this.clear()
    this.#phase = phase
    this.#phaseStartedMs = nowMs
    this.#phaseStartDone = done
  }

  #printIfDue(progress: Progress, nowMs: number): void {
    if (nowMs - this.#plainAtMs < plainEveryMs) return

    this.#plainAtMs = nowMs
    process.stderr.write(`${this.#forTerminal(this.#line(progress, nowMs))}\n`)
  }

  /** The latest progress as a line without rates, also if it was not shown. */
  get lastProgress(): string | undefined {
    return this.#progress && withNames(this.#line(this.#progress, this.#phaseStartedMs), this.#names)
  }

  /** Takes the bar off the screen. */
  clear(): void {
    this.#bar?.stop()
    this.#bar = undefined
  }

  #forTerminal(text: string): string {
    return escapeControls(withNames(text, this.#names))
  }

  #draw(progress: Progress, nowMs: number): void {
    if (!bars) {
      requestBars()
      return
    }

    const line = this.#forTerminal(this.#line(progress, nowMs))
    if (!this.#bar) {
      this.#bar = new bars.SingleBar({
        // A bar needs a total; without one, show only the text.
        format: progress.total === undefined ? '{line}' : '{bar} {line}',
        clearOnComplete: true,
        hideCursor: true,
        barsize: 24,
        stream: process.stderr,
        barCompleteChar: '━',
        barIncompleteChar: ' ',
        linewrap: false,
        fps: 8,
      })
      this.#bar.start(progress.total ?? 0, progress.done, { line })
    }

    if (progress.total !== undefined) this.#bar.setTotal(progress.total)
    this.#bar.update(progress.done, { line })
  }

  #line(progress: Progress, nowMs: number): string {
    const { phase, done, total, unit, note } = progress
    const parts = [phase, amountText(progress)]

    const elapsedMs = nowMs - this.#phaseStartedMs
    const perSecond = ((done - this.#phaseStartDone) * 1000) / Math.max(elapsedMs, 1)
    const isRateKnown = perSecond > 0 && elapsedMs > 1000
    if (isRateKnown) {
      parts.push(rateText(perSecond, unit))
      if (total !== undefined && total > done) parts.push(`${formatTime(((total - done) / perSecond) * 1000)} left`)
    }

    return [...parts, note].filter(Boolean).join(' · ')
  }
}

function amountText({ done, total, unit }: Progress): string {
  if (total === undefined || total === 0) return done > 0 ? withUnit(done, unit) : ''

  const part = unit === 'bytes' ? formatSize(done) : done
  return `${part} of ${withUnit(total, unit)}`
}

function withUnit(value: number, unit: Progress['unit']): string {
  if (unit === 'bytes') return formatSize(value)

  const noun = value === 1 ? unit.slice(0, -1) : unit
  return `${value} ${noun}`
}

function rateText(perSecond: number, unit: Progress['unit']): string {
  if (unit === 'peers') return ''
  return unit === 'bytes' ? `${formatSize(perSecond)}/s` : `${Math.round(perSecond)}/s`
}

// Waits for a slow reader, so that a large `cat` into a pipe uses little memory. If the reader closes the pipe, as
// `head` does, the program exits quietly, like other Unix tools.
function writeOut(data: string | Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    process.stdout.write(data, (error) => {
      if (!error) resolve()
      else if (codeOf(error) === 'EPIPE') exitProcess(0)
      else reject(diskError(error, 'write', 'stdout'))
    })
  })
}

// All control characters except tab and newline, including C1 controls and bidirectional overrides, and the
// unpaired surrogates that stand for bytes that are not UTF-8.
const controlCharacters = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u202a-\u202e\u2066-\u2069\p{Cs}]/gu

/** Escapes newlines, so that a name that contains one cannot look like a second result. */
export function oneLine(text: string): string {
  return text.replaceAll('\n', '\\u000a')
}

/** Escapes control characters, so that the text is safe to print on a terminal. */
export function escapeControls(text: string): string {
  return text.replace(controlCharacters, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

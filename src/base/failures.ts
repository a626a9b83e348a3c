// Handlers for errors that no caller receives. Work that stores, replicates or deletes uses `logged`, so that its
// failures leave a trace in the log and the metrics. The other handlers name the reason why an error may be discarded.

import { backOffMs } from './backoff.ts'
import type { Clock } from './clock.ts'
import { CodedError, codeOf, sentenceOf } from './errors.ts'
import type { Log } from './log.ts'
import { Setbacks } from './setbacks.ts'

/** A log that may count failures, as that of a peer does. With any other, each failure is only logged. */
export interface CountingLog extends Log {
  failures?: Failures
  setbacks?: Setbacks
}

/** Adds the counters of one peer to a log. They travel with it to every component. */
export function countingLog(log: Log, clock: Clock): CountingLog {
  return {
    debug: (sentence) => log.debug(sentence),
    info: (sentence) => log.info(sentence),
    warn: (sentence) => log.warn(sentence),
    error: (sentence) => log.error(sentence),
    failures: new Failures(log, clock),
    setbacks: new Setbacks(clock),
  }
}

/**
 * A handler that logs "cannot <task>: <error>" and counts the failure. `task` must be a constant, because it becomes a
 * label in the metrics. Work that was cancelled, as by `signal`, has not failed.
 */
export function logged(log: CountingLog, task: string, signal?: AbortSignal): (error: unknown) => undefined {
  return (error) => {
    const level = isDiskFailure(error) ? 'warn' : 'debug'
    const isCancelled = signal?.aborted || log.failures?.isStopping || isCancellation(error)
    // A disk failure is logged even if the work was cancelled.
    if (isCancelled && level === 'debug') return

    const sentence = `cannot ${task}: ${sentenceOf(error)}`
    if (log.failures) log.failures.add(task, level, sentence)
    else log[level](sentence)
  }
}

/** Like `logged`, but passes a cancellation by `signal` on to the caller. */
export function loggedUnlessAborted(
  log: CountingLog,
  task: string,
  signal: AbortSignal | undefined,
): (error: unknown) => undefined {
  return (error) => {
    logged(log, task, signal)(error)
    signal?.throwIfAborted()
  }
}

const diskCodes = new Set(['STORE_FULL', 'STORE_FAILED', 'CATALOG_DAMAGED', 'EIO', 'ENOSPC', 'EDQUOT', 'EROFS'])

/** True only for the disks of this machine: the errors of other members arrive as CALL_REFUSED. */
export function isDiskFailure(error: unknown): boolean {
  if (!(error instanceof Error) || codeOf(error) === 'CALL_REFUSED') return false
  return [error, error.cause].some((candidate) => diskCodes.has(codeOf(candidate) ?? ''))
}

/** These are retryable, but not because of another machine. */
const listenCodes = new Set(['PORT_IN_USE', 'LISTEN_FAILED'])

/** True for an error that no absent machine or lost connection explains. */
export function isLocalFailure(error: unknown): boolean {
  if (isDiskFailure(error) || listenCodes.has(codeOf(error) ?? '')) return true
  if (error instanceof CodedError) return !error.retryable && error.code !== 'CALL_REFUSED'

  const isOfFileSystem = error instanceof Error && 'path' in error
  return isOfFileSystem || error instanceof TypeError || error instanceof RangeError
}

function isCancellation(error: unknown): boolean {
  return codeOf(error) === 'STOPPING' || (error instanceof Error && error.name === 'AbortError')
}

/** The pause between two lines about one task. A disk that stays full ends up with one warning an hour. */
const pauses = {
  debug: { firstMs: 10_000, mostMs: 10_000 },
  warn: { firstMs: 60_000, mostMs: 3_600_000 },
}

/** Counts failures by task, and limits the rate at which they are logged. */
class Failures {
  /** Set when the peer begins to close, which breaks whatever is in progress. */
  isStopping = false
  readonly counts = new Map<string, number>()
  readonly #log: Log
  readonly #clock: Clock
  /** By level and task, so that routine failures cannot suppress a warning. */
  readonly #logHistory = new Map<string, { lines: number; quietUntilMs: number }>()

  constructor(log: Log, clock: Clock) {
    this.#log = log
    this.#clock = clock
  }

  add(task: string, level: keyof typeof pauses, sentence: string): void {
    const count = (this.counts.get(task) ?? 0) + 1
    this.counts.set(task, count)

    const key = `${level} ${task}`
    const nowMs = this.#clock.monotonicMs()
    const history = this.#logHistory.get(key)
    if (history && nowMs < history.quietUntilMs) return

    const lines = (history?.lines ?? 0) + 1
    this.#logHistory.set(key, { lines, quietUntilMs: nowMs + backOffMs(lines, pauses[level]) })
    this.#log[level](count === 1 ? sentence : `${sentence} (${count} failures so far)`)
  }
}

/** The same error reaches other code, which handles it: usually the caller that awaits this promise. */
export function handledElsewhere(): undefined {}

/** The work is being abandoned or its stream closed, so nothing depends on how it ends. */
export function abandoned(): undefined {}

/** The promise is a wait that rejects only when it is cancelled. */
export function waitCancelled(): undefined {}

/** A shortcut or a cache has failed. The ordinary way follows, and reports its own errors. */
export function useFallback(): undefined {}

/**
 * An unreadable block counts as missing, so it is fetched, rebuilt or not relied on. Never use this where a missing
 * block allows a deletion.
 */
export function missingBlock(): undefined {}

/** A cleanup has failed after an earlier error, which is the one that the caller receives. */
export function keepFirstError(): undefined {}

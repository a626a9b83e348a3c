// Checks that the requests to a bucket are linearizable. Each key must behave like a register: some order of its
// requests must agree with real time and with every response. No I/O.
import { seconds } from '../history.ts'
import type { Judged } from '../judged.ts'

/** The value of a key without an object. All other values are written only once. */
export const absent = 'nothing'

export interface Request {
  readonly key: string
  readonly peer: string
  readonly startMs: number
  /**
   * When the response arrived. Infinite for a write whose outcome is unknown, which may take effect at any later time,
   * or never.
   */
  endMs: number
  /** The value that the key had: the result of a read, or the condition of a write. */
  found?: string | undefined
  /** A value that the key did not have: the condition of a refused write. */
  notFound?: string | undefined
  written?: string | undefined
}

export function checkObjects(requests: readonly Request[], judged: Judged): void {
  for (const [key, ofKey] of Map.groupBy(requests, ({ key }) => key)) {
    checkWinners(ofKey, judged)

    const checker = 'acknowledged writes are visible through every member'
    const sentence = () => `the history of key ${key} is not linearizable: ${ofKey.map(lineOf).join('; ')}`
    judged.add(checker, ofKey.length - 1)
    judged.check(checker, isLinearizable(ofKey), sentence)
  }
}

/** Checks that at most one acknowledged conditional write has replaced each value of a key. */
function checkWinners(requests: readonly Request[], judged: Judged): void {
  const acknowledged = requests.filter(({ written, endMs }) => written && endMs < Infinity)
  // Skip writes whose condition is `absent`: a key can be deleted repeatedly, so more than one of them may succeed.
  const replacing = acknowledged.filter(({ found }) => found && found !== absent)

  for (const [found, winners] of Map.groupBy(replacing, ({ found }) => found)) {
    const sentence = () => `${winners.map(lineOf).join(' and ')} replaced ${found}`
    judged.check('conditional writes have one winner', winners.length === 1, sentence)
  }
}

/**
 * Searches depth-first for a valid order of one key's requests. Each level of the search chooses the next request.
 * Requests are identified by their indexes.
 */
export function isLinearizable(requests: readonly Request[]): boolean {
  const triedPositions = new Set<string>()

  /** True if the `remaining` requests can be ordered, when the key has `value`. */
  const search = (remaining: readonly number[], value: string): boolean => {
    // Writes with an unknown outcome need not take effect, so the search succeeds once only those remain.
    const firstEndMs = Math.min(...remaining.map((at) => requests[at]!.endMs))
    if (firstEndMs === Infinity) return true

    const position = `${remaining} ${value}`
    if (triedPositions.has(position)) return false
    triedPositions.add(position)

    const candidates = remaining.filter((at) => canComeNext(requests[at]!, value, firstEndMs))
    for (const next of worthTrying(candidates, requests)) {
      const rest = remaining.filter((at) => at !== next)
      const nextValue = requests[next]!.written ?? value
      if (search(rest, nextValue)) return true
    }
    return false
  }

  return search([...requests.keys()], absent)
}

/** A request can come next if no other ended before it started, and if it agrees with the current value. */
function canComeNext({ startMs, found, notFound }: Request, value: string, firstEndMs: number): boolean {
  const agreesWithValue = (found === undefined || found === value) && notFound !== value
  return startMs <= firstEndMs && agreesWithValue
}

/**
 * If a read can come next, only that order needs to be tried. A read leaves the value unchanged, so placing it first
 * cannot make another request impossible.
 */
function worthTrying(candidates: number[], requests: readonly Request[]): number[] {
  const readIndex = candidates.find((at) => requests[at]!.written === undefined)
  return readIndex === undefined ? candidates : [readIndex]
}

function lineOf({ peer, startMs, endMs, found, notFound, written }: Request): string {
  const parts = [found && `finds ${found}`, notFound && `does not find ${notFound}`, written && `writes ${written}`]
  return `${seconds(startMs)}-${seconds(endMs)} ${peer} ${parts.filter(Boolean).join(', ')}`
}

// Judges the requests to a bucket from what its clients were told. Each key must behave like one register: there is an order of its
// requests that agrees with real time and with every answer. Pure.
import { seconds } from '../history.ts'
import type { Judged } from '../judged.ts'

/** Every written value is unique. `absent` is that of a key without an object. */
export const absent = 'nothing'

export interface Request {
  readonly key: string
  readonly peer: string
  readonly startMs: number
  /** Infinite for a write whose outcome is unknown: it may take effect at any later time, or never. */
  endMs: number
  /** What the key had: the result of a read, or the condition of a write. */
  found?: string | undefined
  /** What it did not have: the condition of a write that was refused. */
  notFound?: string | undefined
  written?: string | undefined
}

export function checkObjects(requests: readonly Request[], judged: Judged): void {
  for (const [key, ofKey] of Map.groupBy(requests, ({ key }) => key)) {
    // A key can be absent more than once.
    const replacing = ofKey.filter(
      ({ written, found, endMs }) => written && found && found !== absent && endMs < Infinity,
    )
    for (const [found, winners] of Map.groupBy(replacing, ({ found }) => found))
      judged.check(
        'conditional writes have one winner',
        winners.length === 1,
        () => `${winners.map(lineOf).join(' and ')} replaced ${found}`,
      )
    const checker = 'acknowledged writes are visible through every member'
    judged.add(checker, ofKey.length - 1)
    judged.check(
      checker,
      isLinearizable(ofKey),
      () => `no order explains the key ${key}: ${ofKey.map(lineOf).join('; ')}`,
    )
  }
}

export function isLinearizable(requests: readonly Request[]): boolean {
  const tried = new Set<string>()
  const search = (left: readonly number[], value: string): boolean => {
    const firstEndMs = Math.min(...left.map((at) => requests[at]!.endMs))
    if (firstEndMs === Infinity) return true
    if (tried.size === tried.add(`${left} ${value}`).size) return false
    const possible = left.filter((at) => {
      const { startMs, found = value, notFound } = requests[at]!
      return startMs <= firstEndMs && found === value && notFound !== value
    })
    // A read changes nothing, so it never hurts to take it first.
    const read = possible.find((at) => requests[at]!.written === undefined)
    const without = (taken: number): number[] => left.filter((at) => at !== taken)
    return (read === undefined ? possible : [read]).some((at) => search(without(at), requests[at]!.written ?? value))
  }
  return search([...requests.keys()], absent)
}

function lineOf({ peer, startMs, endMs, found, notFound, written }: Request): string {
  const parts = [found && `finds ${found}`, notFound && `does not find ${notFound}`, written && `writes ${written}`]
  return `${seconds(startMs)}-${seconds(endMs)} ${peer} ${parts.filter(Boolean).join(', ')}`
}

// Waits for the serving members to follow a change of publications, so that a command can report what they do.
import type { CID } from 'multiformats/cid'
import { type Clock, sleep } from '../../../base/clock.ts'
import { chunksOf, eachOf } from '../../../base/parallel.ts'
import { type Answer, askedMax, type Question, stateOf } from './reports.ts'

export type StateKind = ReturnType<typeof stateOf>['kind']

/** The wait ends after this long without progress. */
const settleMs = 5_000
const firstPollMs = 50
export const settlePollMs = 200
const questionsAtATime = 8

/**
 * Asks the members until none is in one of `transientStates` for any CID, or they make no progress. Returns the last
 * answers for each chunk of `askedMax` CIDs.
 */
export async function settle(
  { ask, clock }: { ask(question: Question): Promise<Answer[]>; clock: Clock },
  cids: readonly CID[],
  transientStates: readonly StateKind[],
  signal: AbortSignal,
): Promise<Answer[][]> {
  const chunks = Array.from(chunksOf(cids, askedMax), (asked) => ({
    asked,
    answers: [] as Answer[],
    left: asked.length,
  }))
  let untilMs = clock.monotonicMs() + settleMs

  for (let round = 0; ; round++) {
    const unsettled = chunks.filter(({ left }) => left > 0)
    await eachOf(unsettled, questionsAtATime, async (chunk) => {
      const answers = await ask({ cids: chunk.asked, hasChanged: round === 0, isUrgent: false })
      const isTransient = (at: number) => answers.some((answer) => transientStates.includes(stateOf(answer, at).kind))
      const left = [...chunk.asked.keys()].filter(isTransient).length
      chunk.answers = answers
      if (left >= chunk.left) return

      chunk.left = left
      untilMs = clock.monotonicMs() + settleMs
    })

    const isSettled = chunks.every(({ left }) => left === 0)
    if (isSettled || clock.monotonicMs() >= untilMs) return chunks.map(({ answers }) => answers)

    await sleep(clock, Math.min(firstPollMs * 2 ** round, settlePollMs), signal)
  }
}

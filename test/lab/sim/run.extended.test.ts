// Complete runs with a toy record store: runs are deterministic, a correct store passes, and a faulty one fails.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startPeer } from '../../../src/lab/sim/records/peer.ts'
import { recordsStoryOf, runRecords } from '../../../src/lab/sim/records/run.ts'
import { type Flaw, startToy } from './toy-records.ts'

const options = { peers: 4, steps: 80 }

test('the same seed repeats a run, and another seed does not', async () => {
  const run = async (seed: number) => {
    const { digest, history, events } = await runRecords(startToy(), { ...options, seed })
    return { digest, events, history: JSON.stringify([history.operations, history.events]) }
  }
  assert.deepEqual(await run(7), await run(7))
  assert.notEqual((await run(7)).digest, (await run(8)).digest)
})

test('a correct toy store passes the checks under every fault', async () => {
  for (let seed = 1; seed <= 6; seed++) {
    const result = await runRecords(startToy(), { ...options, seed })
    assert.deepEqual(recordsStoryOf(result).slice(0, result.findings.length && 30), [], `seed ${seed}`)
    assert.ok(result.history.operations.length > 60)
  }
})

test('a write without a context does not count as replacing later writes', async () => {
  const { history } = await runRecords(startToy(), { ...options, seed: 1 })
  const begun = new Map(history.operations.map(({ write, startMs }) => [write, startMs]))
  const guesses = history.operations.filter(({ isGuess, saw }) => isGuess && saw.length > 0)
  assert.ok(guesses.length > 0)
  for (const { id, saw, endMs } of guesses)
    for (const write of saw) assert.ok(begun.get(write)! <= endMs, `#${id} replaces ${write}`)
})

test('the final checks wait until no member is still to be forgotten or to rejoin', async () => {
  let late = 0
  for (let seed = 1; seed <= 30; seed++) {
    const { history } = await runRecords(startToy(), { ...options, seed })
    const timeOf = (sentence: RegExp) => history.events.findLast((event) => sentence.test(event.sentence))?.atMs ?? 0
    const changedMs = timeOf(/ forgets | rejoins /)
    if (changedMs > timeOf(/all temporary faults end/)) late++
    assert.ok(timeOf(/cluster has settled/) >= changedMs + 10_000, `seed ${seed}`)
  }
  assert.ok(late > 5)
})

const caught: Record<Flaw, RegExp> = {
  forgets: /no acknowledged write is lost/,
  resurrects: /stays so/,
  diverges: /converge/,
}

for (const [flaw, checker] of Object.entries(caught)) {
  test(`a toy that ${flaw} is caught, and the report describes the violation`, async () => {
    const result = await runRecords(startToy(flaw as Flaw), { ...options, seed: 3 })
    assert.ok(result.findings.some((finding) => checker.test(finding.checker)))
    const story = recordsStoryOf(result).join('\n')
    assert.match(story, /all temporary faults end/)
    assert.match(story, /#\d+ .* put /)
  })
}

test('an exception in a timer is a finding, not a crash of the simulator', async () => {
  const start = async (...args: Parameters<ReturnType<typeof startToy>>) => {
    const [{ clock }] = args
    clock.timer(10_000, () => {
      throw new Error('nobody catches me')
    })
    return await startToy()(...args)
  }
  const { findings } = await runRecords(start, { ...options, seed: 1 })
  assert.match(findings[0]!.sentence, /nobody catches me/)
})

test('time still advances when a delay is as small as a rounding error', async () => {
  const { history } = await runRecords((ports) => startPeer(ports, { copies: 3 }), { peers: 5, steps: 200, seed: 7 })
  assert.ok(history.operations.length > 200)
})

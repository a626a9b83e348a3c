// The queue of thumbnails under any order of requests, departures and completions.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import * as fc from 'fast-check'
import { JobQueue } from '../../../src/peer/thumbnails/job-queue.ts'

const limits = { runningMax: 2, waitingMax: 3 }
const steps = fc.array(fc.tuple(fc.constantFrom('ask', 'ask', 'leave', 'finish'), fc.nat(7)), {
  maxLength: 50,
  size: 'max',
})

test('jobs are bounded, shared, and begun only for clients that still wait', async () => {
  let refused = 0
  const property = fc.property(steps, async (steps) => {
    const queue = new JobQueue<string>(limits)
    const clients = new Set<{ key: string; gone: AbortController }>()
    const running = new Set<{ key: string; signal: AbortSignal; finish: () => void }>()
    const faults: string[] = []
    const workOn = (key: string) => (signal: AbortSignal) =>
      new Promise<string>((resolve) => {
        if (![...clients].some((client) => client.key === key)) faults.push('nobody waits')
        if ([...running].some((job) => job.key === key && !job.signal.aborted)) faults.push('done twice')
        const job = { key, signal, finish: () => running.delete(job) && resolve(key) }
        running.add(job)
      })
    const ask = async (key: string) => {
      const client = { key, gone: new AbortController() }
      clients.add(client)
      const result = await queue
        .run(key, workOn(key), client.gone)
        .catch((error) => (error.name === 'AbortError' ? error.name : error.code))
      clients.delete(client)
      if (result === 'THUMBNAILS_BUSY') refused++
      else if (result !== (client.gone.signal.aborted ? 'AbortError' : key)) faults.push(`got ${result}`)
    }
    for (const [step, number] of steps) {
      if (step === 'ask') void ask(String(number))
      else if (step === 'leave') [...clients][number]?.gone.abort()
      else [...running][number % 4]?.finish()
      await setImmediate()
      assert.ok(running.size <= limits.runningMax)
      assert.ok(new Set([...clients].map(({ key }) => key)).size <= limits.runningMax + limits.waitingMax)
    }
    while (running.size > 0) {
      for (const job of [...running]) job.finish()
      await setImmediate()
    }
    assert.deepEqual([clients.size, faults], [0, []])
  })
  await fc.assert(property, { seed: 1 })
  assert.ok(refused > 0)
})

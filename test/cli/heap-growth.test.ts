// When `potluck start` lets its heap grow further, and when it frees the additional garbage.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { growHeapWhileBusy } from '../../src/cli/heap-growth.ts'

function watchedHeap() {
  const events: (number | 'collect')[] = []
  const timers = new Set<() => void>()
  const listeners = new Set<() => void>()
  let usedBytes = 0
  let activeMs = 0

  const addTo = (set: Set<() => void>, callback: () => void) => {
    set.add(callback)
    return () => void set.delete(callback)
  }
  const collected = (liveBytes: number) => {
    usedBytes = liveBytes
    for (const listener of listeners) listener()
  }
  const passPeriod = ({ isBusy }: { isBusy: boolean }) => {
    activeMs += isBusy ? 1_500 : 20
    const due = [...timers]
    timers.clear()
    for (const fire of due) fire()
  }

  const stop = growHeapWhileBusy(
    { timer: (_, fire) => addTo(timers, fire) },
    {
      usedBytes: () => usedBytes,
      activeMs: () => activeMs,
      setGrowth: (percent) => events.push(percent),
      collect: () => {
        events.push('collect')
        collected(usedBytes)
      },
      onFullCollection: (listener) => addTo(listeners, listener),
    },
  )
  return { events, timers, collected, passPeriod, stop }
}

test('the heap grows further during work, is collected once afterwards, and then needs no timer', () => {
  const { events, timers, collected, passPeriod } = watchedHeap()
  assert.equal(timers.size, 0)

  for (let count = 0; count < 3; count++) {
    collected(70e6)
    passPeriod({ isBusy: true })
  }
  assert.deepEqual(events, [100])
  assert.equal(timers.size, 1)

  passPeriod({ isBusy: false })
  passPeriod({ isBusy: false })
  assert.deepEqual(events, [100, 25, 'collect'])
  assert.equal(timers.size, 0)
})

test('a small or a large heap keeps the usual growth, and is never collected by force', () => {
  for (const liveBytes of [35e6, 400e6]) {
    const { events, collected, passPeriod } = watchedHeap()
    collected(liveBytes)
    passPeriod({ isBusy: true })
    passPeriod({ isBusy: false })
    assert.deepEqual(events, [])
  }
})

test('a heap that becomes large during work is not collected by force', () => {
  for (const isStillBusy of [true, false]) {
    const { events, collected, passPeriod } = watchedHeap()
    collected(70e6)
    passPeriod({ isBusy: true })
    collected(400e6)
    passPeriod({ isBusy: isStillBusy })
    passPeriod({ isBusy: false })
    assert.deepEqual(events, [100, 25])
  }
})

test('stopping leaves no timer', () => {
  const { timers, collected, stop } = watchedHeap()
  collected(70e6)
  stop()
  collected(70e6)
  assert.equal(timers.size, 0)
})

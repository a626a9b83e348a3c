// The rules of a single failure detector, tested one by one: how it weighs evidence against a member, and when it
// considers itself unhealthy. The test plays all other members.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import { Detector } from '../../../src/network/members/detector.ts'
import type { DetectorAction, DetectorEvent } from '../../../src/network/members/detector-events.ts'
import { memberLimits, memberTimes } from '../../../src/network/members/limits.ts'
import { confirmationsWanted, suspicionMs } from '../../../src/network/members/suspicion.ts'
import { newPeerId } from '../../twins/dht.ts'

type Reply = (action: DetectorAction, stage: Stage) => void

/** One detector and its time; `reply` plays everybody else, at once. */
class Stage {
  readonly others: PeerId[]
  readonly self: PeerId
  readonly detector: Detector
  readonly actions: DetectorAction[] = []
  reply: Reply
  nowMs = 0

  constructor(members: number, reply: Reply) {
    const random = seededRandom(5)
    this.self = newPeerId(random)
    this.others = Array.from({ length: members - 1 }, () => newPeerId(random))
    this.detector = new Detector({ random }, { self: this.self, nowMs: 0 })
    this.reply = reply
    this.feed({ kind: 'roster', peers: new Map(this.others.map((peer) => [peer, 1])), incarnation: 1 })
  }

  feed(event: DetectorEvent): DetectorAction[] {
    const actions = this.detector.on(event, this.nowMs)
    this.actions.push(...actions)
    for (const action of actions) this.reply(action, this)
    return actions
  }

  /** Ticks that come `lateMs` after they are due. */
  runFor(ms: number, lateMs = 0): void {
    const untilMs = this.nowMs + ms
    for (let dueMs = this.detector.dueMs; dueMs + lateMs <= untilMs; dueMs = this.detector.dueMs) {
      this.nowMs = Math.max(this.nowMs, dueMs + lateMs)
      this.feed({ kind: 'tick', wallMs: this.nowMs })
    }
    this.nowMs = untilMs
  }

  count(kind: DetectorAction['kind']): number {
    return this.actions.filter((action) => action.kind === kind).length
  }
}

const allAnswer: Reply = (action, stage) => {
  if (action.kind === 'ping') stage.feed({ kind: 'answered', probe: action.probe })
}

/** All answer but this one; helpers cannot reach it and say so, or say nothing. */
function allBut(silent: PeerId | undefined, helpers: boolean | undefined): Reply {
  return (action, stage) => {
    if (action.kind === 'ping' && action.peer !== silent) stage.feed({ kind: 'answered', probe: action.probe })
    if (action.kind === 'ask')
      for (const _ of action.helpers) stage.feed({ kind: 'helped', probe: action.probe, reached: helpers })
  }
}

test('a healthy peer probes three members a second, and all within two passes', () => {
  const stage = new Stage(10, allAnswer)
  stage.runFor(60_000)
  assert.ok(Math.abs(stage.count('ping') - 180) <= 3, `${stage.count('ping')}`)
  for (const peer of stage.others) {
    const at = stage.actions
      .filter(({ kind }) => kind === 'ping')
      .flatMap((action, index) => ('peer' in action && action.peer === peer ? [index] : []))
    for (let next = 1; next < at.length; next++) assert.ok(at[next]! - at[next - 1]! < 2 * stage.others.length)
  }
})

test('each pass uses a different order', () => {
  const stage = new Stage(10, allAnswer)
  stage.runFor(30_000)
  const pinged = stage.actions.flatMap((action) => (action.kind === 'ping' ? [action.peer] : []))
  const walks = Array.from({ length: 8 }, (_, walk) => pinged.slice(walk * 9, walk * 9 + 9).join())
  assert.ok(new Set(walks).size > 6)
})

test('a member that only helpers reach is alive', () => {
  const stage = new Stage(5, allAnswer)
  stage.reply = allBut(stage.others[0], true)
  stage.runFor(60_000)
  assert.equal(stage.count('liveness'), 0)
  assert.ok(stage.count('ask') > 0)
})

test('silent helpers slow probing down, and negative answers do not', () => {
  const pings = [false, undefined].map((helpers) => {
    const stage = new Stage(8, allAnswer)
    // One of them is silent, and everyone says that it lives, so that it is probed for ever.
    const [silent] = stage.others
    const others = allBut(silent, helpers)
    stage.reply = (action) => {
      others(action, stage)
      if (action.kind === 'liveness' && action.liveness === 'suspect') stage.feed({ kind: 'heard', peer: silent! })
    }
    stage.runFor(120_000)
    return stage.count('ping')
  })
  assert.ok(pings[0]! > 340, `${pings[0]}`)
  assert.ok(pings[1]! < 0.9 * pings[0]!, `${pings[1]} of ${pings[0]}`)
})

test('late timers slow us down, and in the end a late peer still notices a death', () => {
  const well = new Stage(5, allAnswer)
  well.runFor(60_000)
  const ill = new Stage(5, allAnswer)
  ill.runFor(60_000, 400)
  assert.ok(ill.count('ping') < 0.5 * well.count('ping'))
  ill.reply = allBut(ill.others[0], false)
  ill.runFor(120_000, 400)
  assert.equal(ill.detector.livenessOf(ill.others[0]!), 'dead')
})

test('an answer queued behind a late timer counts', () => {
  const stage = new Stage(3, () => {})
  stage.runFor(stage.detector.dueMs)
  const pings = stage.actions.filter((action) => action.kind === 'ping')
  assert.ok(pings.length >= 2)
  // The process hangs while both verdicts come due, and reads the answers after its timer.
  stage.nowMs += 5_000
  stage.feed({ kind: 'tick', wallMs: stage.nowMs })
  for (const { probe } of pings) stage.feed({ kind: 'answered', probe })
  stage.reply = allAnswer
  stage.runFor(30_000)
  assert.equal(stage.count('liveness'), 0)
  assert.equal(stage.count('ask'), 0)
})

test('a local pause does not shorten a suspect’s time to refute', () => {
  const stage = new Stage(5, allAnswer)
  const [peer, from] = stage.others as [PeerId, PeerId]
  stage.runFor(3_000)
  stage.reply = () => {}
  stage.feed({ kind: 'opinion', opinion: { peer, incarnation: 1, liveness: 'suspect', from } })
  stage.nowMs += 2 * memberTimes.suspicionMostMs
  stage.feed({ kind: 'tick', wallMs: stage.nowMs })
  stage.runFor(memberTimes.suspicionMinMs - memberTimes.probeEveryMs)
  assert.equal(stage.detector.livenessOf(peer), 'suspect')
  stage.runFor(memberTimes.suspicionMostMs)
  assert.equal(stage.detector.livenessOf(peer), 'dead')
})

test('a reported death is only a suspicion if the member was recently in contact', () => {
  const stage = new Stage(5, () => {})
  const [peer, from] = stage.others as [PeerId, PeerId]
  const opinion = { peer, incarnation: 1, liveness: 'dead', from } as const
  stage.feed({ kind: 'heard', peer })
  stage.feed({ kind: 'opinion', opinion })
  assert.equal(stage.detector.livenessOf(peer), 'suspect')
  assert.deepEqual(stage.detector.doubtAbout(peer), { peer, incarnation: 1, liveness: 'suspect', from: stage.self })
  stage.feed({ kind: 'heard', peer })
  assert.equal(stage.detector.livenessOf(peer), 'alive')
  // The same hearsay does not count twice; the doubt is told to the doubted until it objects.
  stage.feed({ kind: 'opinion', opinion: { ...opinion, liveness: 'suspect' } })
  assert.equal(stage.detector.livenessOf(peer), 'alive')
  assert.ok(stage.detector.doubtAbout(peer))
  stage.feed({ kind: 'roster', peers: new Map(stage.others.map((one) => [one, one === peer ? 2 : 1])), incarnation: 1 })
  assert.equal(stage.detector.doubtAbout(peer), undefined)
  stage.feed({ kind: 'opinion', opinion })
  assert.equal(stage.detector.livenessOf(peer), 'alive')
})

test('a reported death is accepted if the member was not recently in contact', () => {
  const stage = new Stage(5, () => {})
  const [peer, from] = stage.others as [PeerId, PeerId]
  stage.feed({ kind: 'opinion', opinion: { peer, incarnation: 0, liveness: 'dead', from } })
  assert.equal(stage.detector.livenessOf(peer), 'alive')
  const actions = stage.feed({ kind: 'opinion', opinion: { peer, incarnation: 1, liveness: 'dead', from } })
  assert.equal(stage.detector.livenessOf(peer), 'dead')
  assert.deepEqual(
    actions.map(({ kind }) => kind),
    ['liveness', 'spread'],
  )
  stage.feed({ kind: 'heard', peer })
  assert.equal(stage.detector.livenessOf(peer), 'alive')
})

test('a peer refutes suspicions only about its current incarnation', () => {
  const stage = new Stage(3, allAnswer)
  const [from] = stage.others as [PeerId]
  const doubt = (incarnation: number) =>
    stage.feed({ kind: 'opinion', opinion: { peer: stage.self, incarnation, liveness: 'suspect', from } })
  assert.deepEqual(doubt(0), [])
  assert.deepEqual(doubt(1), [{ kind: 'refute', incarnation: 1 }])
  // A refutation of this one would be a number that no message can carry.
  for (const never of [4, Number.MAX_SAFE_INTEGER]) assert.deepEqual(doubt(never), [])
})

test('a suspicion that its subject could never refute is ignored', () => {
  const stage = new Stage(3, allAnswer)
  const [peer, from] = stage.others as [PeerId, PeerId]
  const incarnation = Number.MAX_SAFE_INTEGER
  for (const liveness of ['suspect', 'dead'] as const)
    assert.deepEqual(stage.feed({ kind: 'opinion', opinion: { peer, incarnation, liveness, from } }), [])
  assert.deepEqual([stage.detector.livenessOf(peer), stage.detector.doubtAbout(peer)], ['alive', undefined])
})

test('a lost connection triggers an immediate probe, but no suspicion', () => {
  const stage = new Stage(5, allAnswer)
  const [peer] = stage.others as [PeerId]
  const [action] = stage.feed({ kind: 'lost', peer })
  assert.ok(action?.kind === 'ping' && action.peer === peer)
  assert.equal(stage.count('liveness'), 0)
  stage.reply = () => {}
  for (let time = 0; time < 3; time++) stage.feed({ kind: 'lost', peer })
  assert.equal(stage.count('ping'), 2)
})

test('an unreachable member is suspected as soon as the helpers confirm it', () => {
  const stage = new Stage(5, () => {})
  const [peer] = stage.others as [PeerId]
  stage.reply = (action) => {
    if (action.kind === 'ping') stage.feed({ kind: 'unreachable', probe: action.probe })
    if (action.kind === 'ask')
      for (const _ of action.helpers) stage.feed({ kind: 'helped', probe: action.probe, reached: false })
  }
  stage.feed({ kind: 'lost', peer })
  assert.equal(stage.detector.livenessOf(peer), 'suspect')
})

test('a suspicion shrinks with every accuser, and grows with the cluster', () => {
  const lasts = (accusers: number, members: number) =>
    suspicionMs(
      {
        startMs: 0,
        accusers: new Set(Array.from({ length: accusers }, (_, at) => String(at) as PeerId)),
        wanted: confirmationsWanted(members),
      },
      members,
    )
  assert.equal(lasts(1, 2), memberTimes.suspicionMinMs)
  assert.equal(lasts(1, 5), memberTimes.suspicionMostMs)
  assert.ok(lasts(2, 5) < lasts(1, 5) && lasts(3, 5) < lasts(2, 5))
  assert.ok(Math.abs(lasts(1 + memberLimits.confirmationsMax, 5) - memberTimes.suspicionMinMs) < 1)
  assert.ok(lasts(4, 1_000) > 2.5 * lasts(4, 10))
})

test('after a sleep, probing waits for reconnection and old suspicions restart', () => {
  const stage = new Stage(5, allAnswer)
  const [peer, from] = stage.others as [PeerId, PeerId]
  stage.runFor(3_000)
  stage.feed({ kind: 'opinion', opinion: { peer, incarnation: 1, liveness: 'suspect', from } })
  // It falls asleep while probes are out.
  stage.reply = () => {}
  stage.nowMs = stage.detector.dueMs
  assert.ok(stage.feed({ kind: 'tick', wallMs: stage.nowMs }).some(({ kind }) => kind === 'ping'))
  stage.nowMs += 3_600_000
  const before = stage.count('ping')
  assert.deepEqual(
    stage.feed({ kind: 'tick', wallMs: stage.nowMs }).map(({ kind }) => kind),
    ['redial'],
  )
  stage.runFor(memberTimes.suspicionAfterSleepMs / 2)
  stage.feed({ kind: 'opinion', opinion: { peer: from, incarnation: 1, liveness: 'dead', from: peer } })
  assert.equal(stage.count('ping'), before)
  assert.equal(stage.detector.livenessOf(peer), 'suspect')
  assert.equal(stage.detector.livenessOf(from), 'alive')
  stage.feed({ kind: 'redialed' })
  stage.runFor(memberTimes.probeDirectMs - 100)
  assert.equal(stage.count('ask'), 0)
  stage.runFor(memberTimes.suspicionMinMs - memberTimes.probeDirectMs)
  assert.equal(stage.detector.livenessOf(peer), 'suspect')
  assert.ok(stage.count('ping') > before)
})

/** How long a member that the others report as dead, and that never answers, takes to count as dead here. */
function verdictMs(prepare, { refuses = false, lateMs = 0 } = {}) {
  const stage = new Stage(8, allAnswer)
  const [peer, from] = stage.others
  prepare(stage, peer)

  const startMs = stage.nowMs
  stage.reply = (action) => {
    if (refuses && action.kind === 'ping' && action.peer === peer)
      stage.feed({ kind: 'unreachable', probe: action.probe })
    else allBut(peer, false)(action, stage)
  }
  stage.feed({ kind: 'lost', peer })

  while (stage.detector.livenessOf(peer) !== 'dead' && stage.nowMs < 600_000) {
    stage.runFor(Math.max(0, stage.detector.dueMs - stage.nowMs) + lateMs + 1, lateMs)
    stage.feed({ kind: 'opinion', opinion: { peer, incarnation: 1, liveness: 'dead', from } })
  }
  return stage.nowMs - startMs
}

test('a peer that lags gives a silent member more time, unless that member refuses connections', () => {
  const lag = (stage) => stage.runFor(20_000, 2_000)
  const silentMs = verdictMs(lag, { lateMs: 2_000 })

  assert.ok(silentMs > 30_000 && silentMs < 180_000, `${silentMs}`)
  assert.ok(verdictMs(lag, { lateMs: 2_000, refuses: true }) < 15_000)
})

test('a member that has answered late repeatedly gets more time, but not after one incident or for ever', () => {
  const answerLate =
    ({ apartMs, thenMs = 0 }) =>
    (stage, peer) => {
      stage.feed({ kind: 'heard', peer, tookMs: 3_000 })
      stage.runFor(apartMs)
      stage.feed({ kind: 'heard', peer, tookMs: 3_000 })
      stage.runFor(thenMs)
    }

  assert.ok(verdictMs(answerLate({ apartMs: 5_000 })) > 15_000)
  assert.ok(verdictMs(answerLate({ apartMs: 100 })) < 4_000)
  assert.ok(verdictMs(answerLate({ apartMs: 5_000, thenMs: 60_000 })) < 4_000)
})

test('members get more time for a while after a mass join, unless they refuse connections', () => {
  const join =
    ({ count, thenMs = 0 }) =>
    (stage) => {
      const random = seededRandom(6)
      for (let at = 0; at < count; at++) stage.feed({ kind: 'member', peer: newPeerId(random), incarnation: 1 })
      stage.runFor(thenMs)
    }

  assert.ok(verdictMs(join({ count: 5 })) > 10_000)
  assert.ok(verdictMs(join({ count: 5 }), { refuses: true }) < 4_000)
  assert.ok(verdictMs(join({ count: 5, thenMs: 24_000 })) < 4_000)
  assert.ok(verdictMs(join({ count: 4 })) < 4_000)
})

test('a member that answers just after it was declared dead gets more time', () => {
  const returnAfter = (awayMs) => (stage, peer) => {
    stage.feed({ kind: 'opinion', opinion: { peer, incarnation: 1, liveness: 'dead', from: stage.others[2] } })
    stage.runFor(awayMs)
    stage.feed({ kind: 'heard', peer })
  }

  assert.ok(verdictMs(returnAfter(2_000)) > 10_000)
  assert.ok(verdictMs(returnAfter(20_000)) < 4_000)
})

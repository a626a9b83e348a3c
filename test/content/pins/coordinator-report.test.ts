// A coordinator's report on a pin: each holder's state, and why copies are missing. The reason comes as a sentence for
// users, and as a cause and a count for `doctor` and `pin ls`.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ReportDeps, reportOn } from '../../../src/content/pins/coordinator/reports.ts'
import { noteAnswer, track } from '../../../src/content/pins/coordinator/tracked-pin.ts'
import type { HolderProgress } from '../../../src/content/pins/messages.ts'
import type { Pin } from '../../../src/content/pins/pin.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import { dagOf } from '../../network/exchange/dags.ts'

const cid = dagOf({ leaves: 1 }).root.toString()
const [anna, ben, cara] = ['anna', 'ben', 'cara'] as PeerId[] as [PeerId, PeerId, PeerId]
const minuteMs = 60_000

interface Scene {
  copies?: number
  named?: PeerId[]
  /** Of a shared folder: machines that have it open. */
  open?: PeerId[]
  answers?: [PeerId, HolderProgress['state'], doneBytes?: number][]
  /** Of members that are away: after how long they are replaced. */
  away?: Map<PeerId, number | undefined>
  unproven?: PeerId[]
  /** Released before their answers arrived. As for a group, their attestations await an audit. */
  released?: PeerId[]
  /** By the record; default: those that are named and have not answered. */
  proven?: PeerId[]
  /** Members that could hold it. */
  possible?: number
  target?: PeerId[]
  largestRoom?: number
  seesMajority?: boolean
  isDriver?: boolean
}

function reported(scene: Scene) {
  const { copies = 2, named = [], answers = [], away = new Map(), unproven = [], possible = 3 } = scene
  const { target = named, largestRoom = 1e9, seesMajority = true, isDriver = true, open } = scene
  const pinRequest = { id: 'w', by: anna, copies, expiresMs: undefined, offload: false }
  const pin: Pin = {
    cid,
    sizeBytes: 100,
    pinRequests: [pinRequest],
    ended: [],
    holders: named,
    proven: scene.proven ?? named.filter((peer) => !answers.some(([other]) => other === peer)),
    ...(open && { series: { name: 'f', others: open } }),
  }
  const driven = track('pin/one', { pin, context: 'one', isSplit: false })
  for (const [peer, state, doneBytes = 100] of answers)
    noteAnswer(driven, peer, { state, doneBytes, why: undefined } as HolderProgress, 0)
  driven.released = new Set(scene.released)
  for (const [peer, answer] of driven.answers) answer.awaitsProof = driven.released.has(peer) && answer.state === 'held'
  const isHeld = target.every((peer) => driven.answers.get(peer)?.state === 'held')
  const coordinator = {
    get: () => driven,
    coordinates: () => isDriver,
    plan: () => ({ target, toAdd: target.filter((peer) => !named.includes(peer)), toRemove: [], isHeld }),
    confirms: (_driven: unknown, peer: PeerId) =>
      driven.answers.get(peer)?.state === 'held' && !unproven.includes(peer),
    possibleFor: () => possible,
    largestRoom,
  }
  const presence = {
    seesPeer: (peer: PeerId) => !away.has(peer),
    isUnresponsive: () => false,
    isGone: (peer: PeerId) => away.get(peer) === 0,
    goneInMs: (peer: PeerId) => away.get(peer),
    counted: { joined: 5, seen: 2 },
    votes: { joined: 5, seen: 2 },
    sleeps: () => false,
    seesMajority,
  }
  return reportOn({ coordinator, presence } as unknown as Pick<ReportDeps, 'coordinator' | 'presence'>, 'pin/one')
}

const why = (scene: Scene) => reported(scene)?.why
const counted = (scene: Scene) => `${reported(scene)?.cause} ${reported(scene)?.copiesWithAway}`
const states = (scene: Scene) => reported(scene)?.holders.map(({ peer, state }) => `${peer} ${state}`)

test('a fully replicated pin has no reason, and a pin that another member coordinates has no report', () => {
  const held: Scene = {
    named: [anna, ben],
    answers: [
      [anna, 'held'],
      [ben, 'held'],
    ],
  }
  assert.deepEqual(states(held), ['anna held', 'ben held'])
  assert.equal(why(held), undefined)
  assert.equal(reported(held)?.enough, true)
  assert.equal(why({ ...held, possible: 1 }), undefined, 'also when one of them would take no more now')
  assert.equal(reported({ ...held, isDriver: false }), undefined)
  // Whoever is about to be named would let go of what it is counted for.
  assert.equal(reported({ ...held, named: [anna], target: [anna, ben] })?.enough, false)
})

test('a member that is not a recorded holder is left out, whether it has a copy or is offline', () => {
  const scene: Scene = { named: [anna], target: [anna], copies: 1, away: new Map([[cara, 5 * minuteMs]]) }
  assert.deepEqual(
    states({
      ...scene,
      answers: [
        [anna, 'held'],
        [ben, 'held'],
        [cara, 'held'],
      ],
    }),
    ['anna held'],
  )
})

test('an attested but unproven copy does not count', () => {
  const scene: Scene = {
    named: [anna, ben],
    answers: [
      [anna, 'held'],
      [ben, 'held'],
    ],
    unproven: [ben],
  }
  assert.deepEqual(states(scene), ['anna held', 'ben failing'])
  assert.equal(why(scene), 'ben: the machine reports a complete copy, but the copy has not been proven recently')
})

test('a sleeping holder keeps its copy, and the report says how long it is waited for', () => {
  const scene = (leftMs: number | undefined): Scene => ({
    named: [anna, ben],
    answers: [[anna, 'held']],
    away: new Map([[ben, leftMs]]),
  })
  const text = why(scene(90_000))!
  assert.equal(
    text,
    'ben is offline; if it stays offline, another machine gets a copy; 2 machines have it, counting those that are offline',
  )
  assert.equal(counted(scene(90_000)), 'away 2')
  assert.equal(counted({ ...scene(90_000), proven: [anna] }), 'away 1', 'being named is no proof')
  const away = (leftMs: number | undefined) => reported(scene(leftMs))?.holders[1]?.why
  assert.equal(away(90_000), 'it does not answer; its copy will be replaced if it stays offline for 2 min more')
  assert.equal(away(0), 'the machine has been offline for too long, so its copy is being replaced')
  assert.equal(away(undefined), 'it does not answer')
  const three = { ...scene(90_000), copies: 3, named: [anna, ben, cara] }
  const two = counted({
    ...three,
    answers: [
      [anna, 'held'],
      [cara, 'held'],
    ],
  })!
  assert.equal(two, 'away 3')
  // Machines that have a shared folder open have it too, if they are here.
  const folder = { ...scene(90_000), copies: 1, named: [ben], answers: [], open: [anna, cara] }
  assert.equal(counted(folder), 'away 3')
  assert.equal(counted({ ...folder, away: new Map([ben, cara].map((peer) => [peer, 90_000])) }), 'away 2')
})

test('a holder that went offline while fetching has no copy, and no copy counts if all holders are offline', () => {
  const away = new Map([[ben, 90_000]])
  const left = counted({
    named: [anna, ben],
    answers: [
      [anna, 'held'],
      [ben, 'fetching', 40],
    ],
    away,
  })!
  assert.equal(left, 'away 1')
  assert.equal(counted({ named: [ben, cara], away: new Map([...away, [cara, 90_000]]) }), 'away 0')
})

test('a folder that two machines have open, and nobody else could keep, lacks nothing while one of them sleeps', () => {
  const scene: Scene = {
    copies: 1,
    open: [anna, ben],
    possible: 0,
    away: new Map([[ben, 90_000]]),
    seesMajority: false,
  }
  assert.equal(reported(scene)?.cause, 'members')
})

test('a copy that is on its way needs no reason', () => {
  assert.equal(
    why({
      named: [anna, ben],
      answers: [
        [anna, 'held'],
        [ben, 'fetching', 40],
      ],
    }),
    undefined,
  )
  assert.equal(why({ named: [anna], target: [anna, ben], answers: [[anna, 'held']] }), undefined)
})

test('when there are no more members, that is the reason', () => {
  const answers: Scene['answers'] = [
    [anna, 'held'],
    [ben, 'held'],
  ]
  const two: Scene = { copies: 3, named: [anna, ben], answers, possible: 2 }
  assert.equal(why(two), '3 copies are wanted, and 2 members can hold it; more copies are made when more machines join')
  assert.equal(counted(two), 'members 2')
  assert.equal(counted({ named: [anna], answers: [[anna, 'held']], possible: 1 }), 'members 1')
})

test('a lack of space on one or all members is reported with a remedy', () => {
  const scene: Scene = {
    named: [anna],
    answers: [
      [anna, 'held'],
      [ben, 'full', 0],
    ],
  }
  assert.match(why(scene)!, /^1 member has no room for it; .*capacity is reached or a disk is full or missing/)
  assert.match(
    why({ ...scene, largestRoom: 50 })!,
    /^the content needs 100 B, and no member offers more than 50 B; raise 'capacity'/,
  )
  for (const one of [scene, { ...scene, largestRoom: 50 }]) assert.equal(counted(one), 'room 1')
})

test('a coordinator without a majority gives that as the first reason', () => {
  const scene = (leftMs: number): Scene => ({
    named: [anna, ben],
    answers: [[anna, 'held']],
    away: new Map([[ben, leftMs]]),
    seesMajority: false,
  })
  assert.equal(
    why(scene(0)),
    'only 2 of 5 machines are online, and new copies are made only while more than half are online',
  )
  assert.equal(counted(scene(0)), 'away 1')
  assert.equal(counted(scene(90_000)), 'away 2')
})

test('a holder that is not recorded yet counts as fetching, so the report does not claim all possible copies', () => {
  const answers = [
    [anna, 'held'],
    [ben, 'held'],
  ]
  const scene = { copies: 3, possible: 2, named: [anna], target: [anna, ben], answers }
  assert.deepEqual(states(scene), [`${anna} held`, `${ben} fetching`])
})

test('a member whose report has crossed its release is not shown as fetching', () => {
  for (const state of ['fetching', 'held']) {
    const { holders } = reported({
      named: [anna],
      released: [ben],
      answers: [
        [anna, 'held'],
        [ben, state],
      ],
    })
    assert.deepEqual(
      holders.map(({ peer }) => peer),
      [anna],
      state,
    )
  }
})

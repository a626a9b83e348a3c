// The checkers of `sim pins` on constructed clusters. Each accepts a correct state, and detects its violations.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodePin, pinKey } from '../../../src/content/pins/pin.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { Judged } from '../../../src/lab/sim/judged.ts'
import { graceMs } from '../../../src/lab/sim/peer/program.ts'
import { checkPins } from '../../../src/lab/sim/pins/ending.ts'
import { checkMoves } from '../../../src/lab/sim/pins/moves.ts'
import { PinsWatch } from '../../../src/lab/sim/pins/watch.ts'

const sizeBytes = 1_000_000
const block = Block.of(codecs.raw, Buffer.alloc(sizeBytes))
const idOf = (name) => `12D3KooW${name.repeat(44)}`

/** Five members. `a` has added a pin with two copies, which `a` and `b` hold. Lists of members are strings of their names. */
function sceneOf(changes = {}) {
  const state = { members: 'abcde', recorded: 'ab', stored: 'ab', cutOff: '', losers: '', copies: 2, ...changes }
  const pinRequests = () => [{ id: 'w', by: idOf('a'), copies: state.copies, offload: false, atMs: 0 }]
  const pin = () => ({
    cid: `${block.cid}`,
    sizeBytes,
    pinRequests: pinRequests(),
    ended: [],
    holders: [...state.recorded].map(idOf),
  })
  const status = async () => {
    const places = Array.from(state.shown ?? state.recorded, (name) => ({ peerId: idOf(name), state: 'held' }))
    return { places, held: places.length, state: places.length >= state.copies ? 'held' : 'copying' }
  }
  const all = Array.from('abcdef', (name) => {
    const [has, capacity] = [() => state.stored.includes(name), 2 * sizeBytes]
    const heldBytes = () => (state.recorded.includes(name) ? sizeBytes : 0)
    const components = {
      records: { local: () => [{ key: pinKey(block.cid), siblings: [{ value: encodePin(pin()) }] }] },
      pins: { status, summary: () => ({ heldBytes: heldBytes(), reservedBytes: state.reservedBytes ?? 0, capacity }) },
      members: { view: () => ({ members: state.members }) },
    }
    const [machine, disk] = [
      { name, zone: name === state.abroad ? 'far' : 'home' },
      { blocks: { holds: has, isPinned: has } },
    ]
    return { name, peer: idOf(name), capacity, machine, disk, run: { clock: {}, program: { components } } }
  })
  const named = (names) => Array.from(names, (name) => all.find((peer) => peer.name === name))
  const requests = [{ peer: all[0], copies: 2, isDone: true, startMs: 1, endMs: 2 }]
  const pool = {
    pinned: [{ name: 'x', root: block.cid, blocks: [block], sizeBytes, requests, removals: state.removals ?? [] }],
  }
  const reaches = (from, to) => state.cutOff.includes(from.name) === state.cutOff.includes(to.name)
  const stage = {
    judged: new Judged(),
    faults: { wiped: new Set() },
    cluster: { peers: all, time: { nowMs: 0 }, fabric: { reaches } },
    ledger: {
      members: () => named(state.members),
      holdersOf: () => named(state.stored),
      losersOf: () => named(state.losers),
    },
  }
  const watch = new PinsWatch(stage, pool)
  /** Each step is looked at when it begins, and after more than the grace time. */
  const live = (...steps) => {
    for (const step of [{}, ...steps]) {
      Object.assign(state, step)
      watch.observe(named(state.members))
      stage.cluster.time.nowMs += 2 * graceMs
      watch.observe(named(state.members))
    }
    return { needed: watch.moved.needed / sizeBytes, found: checkersOf(stage.judged) }
  }
  return { stage, pool, live }
}

const checkersOf = ({ findings }) => [...new Set(findings.map(({ checker }) => checker))]
const on = (names) => ({ recorded: names, stored: names })

test('only a change to one of its holders justifies moving a pin', () => {
  const needed = (...steps) => sceneOf().live(...steps).needed
  assert.equal(needed(), 1, 'the copy of its adder is not fetched')
  assert.equal(needed(on('ac'), on('ab'), on('ac')), 1)
  assert.equal(needed({ cutOff: 'e' }, { members: 'abcdef' }, { losers: 'd' }, on('ac'), on('ab')), 1)
  assert.equal(needed({ cutOff: 'b' }, on('ac')), 2)
  assert.equal(needed({ losers: 'b', stored: 'a' }, on('ab')), 2)
  assert.equal(needed({ members: 'abcdef' }, on('af')), 2)
  assert.equal(needed({ cutOff: 'b' }), 1, 'nothing has arrived anywhere')
})

test('a block that two pins share has to move once', () => {
  const { pool, live } = sceneOf()
  pool.pinned.push({ ...pool.pinned[0], name: 'y' })
  assert.equal(live().needed, 1)
})

test('fetching everything twice is found', () => {
  const found = (bytes) => {
    const judged = new Judged()
    checkMoves({ bytes, needed: sizeBytes }, judged)
    return checkersOf(judged)
  }
  assert.deepEqual([found(1.2 * sizeBytes), found(2 * sizeBytes)], [[], ['little is moved in vain']])
})

test('new holders in a minority, and reservations beyond the capacity, are found', () => {
  const found = (...steps) => sceneOf().live(...steps).found
  assert.deepEqual(found(on('abc'), { cutOff: 'e' }, { reservedBytes: sizeBytes }), [])
  assert.deepEqual(found({ cutOff: 'e' }, on('abe')), ['an isolated peer names no new holders'])
  assert.deepEqual(found({ reservedBytes: sizeBytes + 1 }), ['nobody promises more than it has'])
})

const placement = 'every pin has its copies where it should'
const removal = { isDone: true, isInformed: true, startMs: 3, endMs: 4 }
for (const [what, changes, ...checkers] of [
  ['a right state', {}],
  ['too few copies', on('a'), placement],
  ['too many copies', on('abc'), placement],
  ['an unused zone', { abroad: 'e' }, placement],
  ['a holder without the blocks', { stored: 'a', shown: 'a' }, placement],
  ['a copy that nobody wants', { stored: 'abc' }, 'nobody else keeps it'],
  ['a lost request', { ...on('a'), copies: 1 }, 'a pin stays'],
  ['a pin that has come back', { removals: [removal] }, 'unpinned stays unpinned'],
  ['a wrong status', { shown: 'ac' }, 'a status is true'],
  ['a leaked reservation', { reservedBytes: 1 }, 'room is counted right'],
])
  test(`at rest: ${what}`, async () => {
    const { stage, pool } = sceneOf(changes)
    await checkPins(stage, pool, stage.judged)
    assert.deepEqual(checkersOf(stage.judged), checkers)
  })

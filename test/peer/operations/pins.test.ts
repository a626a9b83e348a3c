// Pin requests: what is passed to the cluster, what is refused before any work is done, and that no copy is released
// until other members have proven theirs.
import assert from 'node:assert/strict'
import { beforeEach, test } from 'node:test'
import type { CID } from 'multiformats/cid'
import { DagSizes } from '../../../src/content/files/read/dag-sizes.ts'
import { PinsError } from '../../../src/content/pins/errors.ts'
import type { Roots } from '../../../src/content/pins/ports.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import type { Member } from '../../../src/core/member.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import { requireValidPinRequest } from '../../../src/peer/ground/pins/pin-request.ts'
import { copiesAdded } from '../../../src/peer/ground/pins/pin-results.ts'
import type { PinningDeps } from '../../../src/peer/ground/pins/pinning-deps.ts'
import { pinContent } from '../../../src/peer/ground/pins/pins.ts'
import { pinsetOf } from '../../../src/peer/ground/pins/pinset.ts'
import { waitForCopies } from '../../../src/peer/ground/pins/wait-for-copies.ts'
import type { Components } from '../../../src/peer/node/assemble.ts'
import { announced } from '../../../src/peer/node/roots.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { MemoryBlocks } from '../../twins/memory-blocks.ts'
import { MemoryTable } from '../../twins/table.ts'
import { FakePins, place, pinStatus as statusOf } from '../node/fake-pins.ts'

const clock = new VirtualClock()
const block = Block.of(codecs.raw, new TextEncoder().encode('a leaf of 23 bytes, yes'))
const { cid } = block
const other = Block.of(codecs.raw, new TextEncoder().encode('b'.repeat(200))).cid

let fakePins: FakePins
let roots: Roots
const announcing: string[] = []

function memoryRoots(): Roots {
  const kept = new Map<string, CID>()
  const plain: Roots = {
    has: (cid) => kept.has(String(cid)),
    list: () => kept.values(),
    add: async (cid) => void kept.set(String(cid), cid),
    remove: async (cid) => kept.delete(String(cid)),
  }
  return announced(plain, {
    announce: async (cid) => void announcing.push(`+${cid}`),
    withdraw: async (cid) => void announcing.push(`-${cid}`),
  })
}

const member = (peer: string, more: Partial<Member> = {}) =>
  ({ peer, state: 'joined', liveness: 'alive', zone: 'attic', capacity: 1e9, ...more }) as Member

function pinning({ standing = 'member', others = 3 }: { standing?: string; others?: number } = {}): PinningDeps {
  const list = ['me', 'b', 'c', 'd'].slice(0, others + 1).map((peer) => member(peer))
  // Neither can hold anything.
  list.push(member('gone', { state: 'left' }), member('small', { capacity: 0 }))
  const members = {
    self: 'me' as PeerId,
    standing,
    members: () => list,
    status: () => 'forgotten',
  } as unknown as Components['members']
  const blocks = new MemoryBlocks()
  void blocks.put(block)
  const store = Object.assign(blocks, {
    sizeOf: () => undefined,
    table: () => new MemoryTable(),
    quota: { admit: (_root, _options, keep) => keep() },
    pins: {
      list: ({ except } = {}) =>
        [...roots.list()].filter((cid) => !except?.(cid.toV1().bytes)).map((cid) => ({ cid, addedMs: 0 })),
      get: () => undefined,
    },
  }) as unknown as PinningDeps['store']
  const damagedPins = { all: async () => [], missingFrom: async (root) => (blocks.has(root) ? undefined : root) }
  const servedContent = { isOpen: false, clearances: { lackingBelow: async () => [] } }
  const components = { members, servedContent, pins: fakePins, roots }
  return { store, servedContent, damagedPins, clock, sizes: new DagSizes(), copies: 3, components }
}

beforeEach(() => {
  fakePins = new FakePins()
  roots = memoryRoots()
  announcing.length = 0
})

test('a member passes the pin request to its cluster, with all options and the size', async () => {
  const expiresMs = clock.nowMs() + 1_000
  const options = { copies: 2, expiresMs, offload: true, label: 'trip', defaultLabel: 'photos' }
  const info = await pinContent(pinning(), cid, options, {})
  assert.deepEqual(fakePins.asked, [{ what: 'pin', sizeBytes: 23, ...options }])
  assert.deepEqual([info.cid, info.copies, info.held, info.size], [String(cid), 2, 0, 23])
  assert.deepEqual(copiesAdded(info), { copies: 2, held: 0 })
})

test('a non-member pins locally, and refuses options that need a cluster', async () => {
  for (const standing of ['none', 'forgotten']) {
    const alone = pinning({ standing })
    const info = await pinContent(alone, cid, {}, {})
    assert.deepEqual([info.copies, info.held, info.holders, info.state, info.why], [1, 1, ['me'], 'held', undefined])
    const told = standing === 'forgotten' ? { note: 'only this machine keeps it: forgotten' } : {}
    assert.deepEqual(copiesAdded(info), told, 'whoever was shut out must not believe that others have it')
    assert.throws(() => requireValidPinRequest(alone, { copies: 1 }), { code: 'NO_MEMBER' })
  }
  assert.deepEqual(fakePins.asked, [])
  assert.deepEqual(announcing, [`+${cid}`, `+${cid}`])
  assert.throws(() => requireValidPinRequest({ ...pinning(), components: undefined }, { offload: true }), {
    code: 'NO_PEER',
  })
})

test('invalid pin requests are refused before any work', () => {
  const nowMs = clock.nowMs()
  for (const pinRequest of [
    { copies: 0 },
    { copies: 17 },
    { copies: 1.5 },
    { wait: 0 },
    { copies: 2, wait: 3 },
    { wait: 4 },
  ])
    assert.throws(
      () => requireValidPinRequest(pinning(), pinRequest),
      { code: 'COPIES_INVALID' },
      JSON.stringify(pinRequest),
    )
  for (const expiresMs of [nowMs, 0, Number.NaN, Number.MAX_SAFE_INTEGER])
    assert.throws(
      () => requireValidPinRequest(pinning(), { expiresMs }),
      { code: 'REQUEST_INVALID' },
      String(expiresMs),
    )
  requireValidPinRequest(pinning(), { copies: 16, wait: 16, expiresMs: nowMs + 1, offload: true })
})

test('asking for more copies than there are members is allowed, with a note', async () => {
  const note = async (copies: number | undefined, others: number, offload = false) =>
    (await pinContent(pinning({ others }), cid, { copies, offload }, {})).note
  assert.equal(await note(3, 1), 'there are 2 members that can hold it; it gets a third copy when another joins')
  assert.equal(await note(5, 3), 'there are 4 members that can hold it; it gets a 5th copy when another joins')
  assert.equal(
    await note(2, 1, true),
    'there is 1 other member that can hold it; it gets a second copy when another joins',
  )
  assert.equal(await note(4, 3), undefined)
  assert.equal(await note(undefined, 0), undefined, 'the usual number means as many as there are')
  const tiny = pinning()
  for (const one of tiny.components!.members.members() as Member[]) one.capacity = Math.min(one.capacity, 10)
  assert.match(
    (await pinContent(tiny, cid, {}, {})).note ?? '',
    /^only this machine keeps it: it has 23 B, and no member offers more than 10 B/,
  )
})

test('wait waits for the requested number of copies, and releases nothing', async () => {
  fakePins.waits = [statusOf(cid, { places: [place('b'), place('me')] })]
  const info = await waitForCopies(pinning(), cid, { wait: 2 }, {})
  assert.deepEqual(info?.holders, ['b', 'me'])
  assert.deepEqual(fakePins.asked, [{ what: 'wait', count: 2 }])
  assert.equal(await waitForCopies(pinning(), cid, {}, {}), undefined)
})

test('offload waits until others hold all wanted copies, and then releases the local one', async () => {
  fakePins.waits = [statusOf(cid, { places: [place('b'), place('c')] })]
  await waitForCopies(pinning({ others: 2 }), cid, { offload: true }, {})
  assert.deepEqual(fakePins.asked, [{ what: 'wait', count: 2 }, { what: 'let go' }], 'as many as there are others')
  fakePins.asked.length = 0
  fakePins.waits = [statusOf(cid, { places: [place('b'), place('c'), place('d')] })]
  await waitForCopies(pinning({ others: 3 }), cid, { offload: true, copies: 3, wait: 1 }, {})
  assert.deepEqual(
    fakePins.asked,
    [{ what: 'wait', count: 3 }, { what: 'let go' }],
    'a number that was asked for holds',
  )
})

test('the local copy does not count towards offloading', async () => {
  const last = statusOf(cid, { places: [place('b'), place('c')] })
  // A figure is not believed against the places.
  const fetching = statusOf(cid, { held: 2, places: [place('b'), place('c', 'fetching')] })
  fakePins.waits = [statusOf(cid, { places: [place('b'), place('me')] }), fetching, last]
  const settling = waitForCopies(pinning(), cid, { offload: true, copies: 2 }, {})
  await clock.until(settling)
  const waited = Array.from({ length: 3 }, () => ({ what: 'wait', count: 2 }))
  assert.deepEqual(fakePins.asked, [...waited, { what: 'let go' }])
})

test('a copy is released only after the others prove theirs, and the progress names the content', async () => {
  fakePins.waits = [statusOf(cid, { places: [place('b'), place('c')] })]
  fakePins.lettingGo = [false]
  const notes: (string | undefined)[] = []
  const onProgress = ({ note }: { note?: string | undefined }) => notes.push(note)
  await clock.until(waitForCopies(pinning(), cid, { offload: true, copies: 2 }, { onProgress }))
  const tried = [{ what: 'wait', count: 2 }, { what: 'let go' }]
  assert.deepEqual(fakePins.asked, [...tried, ...tried])
  assert.equal(notes[0], `${cid}: 0 of 2 copies`)
})

test('content that others cannot hold stays here, and the error names it', async () => {
  fakePins.waits = [new PinsError('COPIES_UNAVAILABLE', 'nobody has room')]
  const expected = { code: 'COPIES_UNAVAILABLE', message: new RegExp(`${cid} stays on this machine: nobody has room`) }
  await assert.rejects(waitForCopies(pinning(), cid, { offload: true }, {}), expected)
  const tooMany = waitForCopies(pinning({ others: 2 }), cid, { offload: true, copies: 3 }, {})
  await assert.rejects(tooMany, {
    code: 'COPIES_UNAVAILABLE',
    message: /too few other machines can store it \(3 needed, 2 available\)$/,
  })
  assert.deepEqual(fakePins.asked, [{ what: 'wait', count: 3 }])
})

test('the list has all pins of the cluster and the local-only ones', async () => {
  const places = [place('b'), place('c', 'full', { why: 'no room' })]
  const status = statusOf(cid, { places, why: 'waiting for room', state: 'waiting', bytesToGo: 7 })
  fakePins.pins.set(String(cid), status)
  await roots.add(cid)
  await roots.add(other)
  const [first, second, ...more] = await Array.fromAsync(pinsetOf(pinning()).list({}))
  assert.deepEqual(first, status)
  assert.deepEqual([second?.cid, second?.copies, second?.state], [String(other), 1, 'incomplete'])
  assert.match(second?.why ?? '', /is missing/)
  assert.deepEqual(more, [])

  fakePins.pins.clear()
  assert.match((await pinsetOf(pinning()).status(cid, {})).why ?? '', /on this peer alone/)
})

test('the status of a pin comes from the cluster, else from the local store, else it fails', async () => {
  fakePins.pins.set(String(cid), statusOf(cid))
  await roots.add(other)
  assert.equal((await pinsetOf(pinning()).status(cid, {})).copies, 3)
  assert.equal((await pinsetOf(pinning()).status(other, {})).copies, 1)
  await pinsetOf(pinning()).unpin(other, {})
  await assert.rejects(pinsetOf(pinning()).status(other, {}), { code: 'NOT_PINNED' })
})

test('unpinning removes both cluster pins and local pins', async () => {
  fakePins.pins.set(String(cid), statusOf(cid))
  await roots.add(cid)
  assert.equal((await pinsetOf(pinning()).unpin(cid, {})).copies, 0)
  assert.deepEqual([fakePins.pins.size, roots.has(cid)], [0, true], 'the cluster lets go of the root when they may')
  await pinsetOf(pinning()).unpin(cid, {})
  assert.deepEqual(announcing, [`+${cid}`, `-${cid}`])
  await assert.rejects(pinsetOf(pinning()).unpin(cid, {}), { code: 'NOT_PINNED' })
})

test('a pin that gets too few copies has a note with the reason', async () => {
  const why = "2 members have no room for it; raise 'capacity' on some machines"
  const places = [place('b'), place('c', 'full'), place('d', 'full')]
  fakePins.foreseen = { places, held: 1, why, state: 'waiting' }
  const note = `1 of 3 copies are made, and no more can be made for now: ${why}`
  assert.equal((await pinContent(pinning(), cid, {}, {})).note, note)
  fakePins.waits = [statusOf(cid, { places, why, state: 'waiting' })]
  assert.equal((await waitForCopies(pinning(), cid, { wait: 1 }, {}))?.note, note)
  fakePins.foreseen = { places: [place('b'), place('c', 'fetching'), place('d', 'fetching')], held: 1 }
  assert.equal((await pinContent(pinning(), cid, {}, {})).note, undefined, 'they are on their way')
})

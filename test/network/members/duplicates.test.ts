// One identity that is used twice at the same time, and one that only lost its disk.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../../src/base/log.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import { simulatedSigner } from '../../../src/lab/sim/proofs.ts'
import { memberTimes } from '../../../src/network/members/limits.ts'
import { MemberList } from '../../../src/network/members/member-list.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { newPeerId } from '../../twins/dht.ts'
import { MemoryTable } from '../../twins/table.ts'

const random = seededRandom(3)
const [self, other] = [newPeerId(random), newPeerId(random)]

function open(clock: VirtualClock, peer: PeerId, { zone, table }: { zone: string; table: MemoryTable }): MemberList {
  const standing = { state: 'joined', zone, capacity: 1, addresses: [] } as const
  const memberList = new MemberList(
    { signer: simulatedSigner(peer), table, clock, log: silentLog },
    { ...standing, addresses: [] },
  )
  memberList.load()
  return memberList
}

/** Both compare with a third member for so long; how often each has claimed. */
async function compare(clock: VirtualClock, third: MemberList, rolls: MemberList[], forMs: number): Promise<number[]> {
  const seen = rolls.map(() => new Set<number>())
  for (const untilMs = clock.monotonicMs() + forMs; clock.monotonicMs() < untilMs; await clock.advance(1_000))
    for (const [index, memberList] of rolls.entries()) {
      third.learn([...memberList.entries.values()].map(({ bytes }) => bytes))
      memberList.learn([...third.entries.values()].map(({ bytes }) => bytes))
      seen[index]!.add(memberList.own!.incarnation)
    }
  return seen.map(({ size }) => size - 1)
}

test('two copies of one peer notice each other, stop outbidding, and forget a copy that was stopped', async () => {
  const clock = new VirtualClock()
  const third = open(clock, other, { zone: 'third', table: new MemoryTable() })
  const table = new MemoryTable()
  const [original, copy] = ['cellar', 'attic'].map((zone) => open(clock, self, { zone, table })) as [
    MemberList,
    MemberList,
  ]
  for (const memberList of [third, original, copy]) await clock.until(memberList.claim({}))
  const claims = await compare(clock, third, [original, copy], 60_000)
  assert.ok(
    claims.every((count) => count > 0 && count <= 3),
    `claimed ${claims.join()} times`,
  )
  assert.match(original.duplicate!, /zone 'attic'/)
  assert.match(copy.duplicate!, /zone 'cellar'/)
  const later = await compare(clock, third, [original, copy], 3_600_000)
  assert.ok(
    later.every((count) => count <= 40),
    `claimed ${later.join()} times in an hour`,
  )
  assert.ok(original.duplicate && copy.duplicate, 'they are still there')
  await compare(clock, third, [original], 3 * memberTimes.outbidWithinMs)
  assert.equal(original.duplicate, undefined)
  assert.equal(third.claimOf(self)?.zone, 'cellar', 'the one that is left holds')
})

test('a peer that lost its disk is not reported as a duplicate', async () => {
  const clock = new VirtualClock()
  const lost = open(clock, self, { zone: 'cellar', table: new MemoryTable() })
  const past: Uint8Array[] = []
  for (let claim = 0; claim < 100; claim++) {
    await clock.until(lost.claim({ capacity: claim }))
    past.push(lost.entries.get(self)!.bytes)
  }
  const now = open(clock, self, { zone: 'cellar', table: new MemoryTable() })
  await clock.until(now.claim({}))
  for (const bytes of past) {
    now.learn([bytes])
    await clock.advance(1_000)
  }
  assert.equal(now.duplicate, undefined)
  assert.ok(now.own!.incarnation > lost.own!.incarnation)
})

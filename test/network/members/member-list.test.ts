// The member list in isolation: the state that it has reported is the state that it loads after a restart.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../../src/base/log.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { simulatedSigner } from '../../../src/lab/sim/proofs.ts'
import { signClaim } from '../../../src/network/members/claim.ts'
import { MemberList } from '../../../src/network/members/member-list.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { newPeerId } from '../../twins/dht.ts'
import { MemoryTable } from '../../twins/table.ts'

test('a member that is forgotten while its claim arrives stays forgotten after a restart', async () => {
  const random = seededRandom(1)
  const [signer, other] = [simulatedSigner(newPeerId(random)), simulatedSigner(newPeerId(random))]
  const fields = { state: 'joined', zone: 'home', capacity: 1, addresses: [] as string[] } as const
  const claimed = (incarnation: number) => signClaim(other, { peer: other.self, incarnation, ...fields }).bytes
  const table = new MemoryTable()
  const open = () => new MemberList({ signer, table, clock: new VirtualClock(), log: silentLog }, fields)
  const list = open()
  list.learn([claimed(1)])
  await list.save()
  // As on a disk: one write after the other, each of which takes its time.
  const write = table.write.bind(table)
  const begun = Promise.withResolvers<void>()
  let last = begun.promise
  table.write = (operations) => {
    last = last.then(() => write(operations))
    return last
  }
  const forgetting = list.forget(other.self)
  list.learn([claimed(2)])
  const saving = list.save()
  begun.resolve()
  await Promise.all([forgetting, saving])
  await list.close()
  const again = open()
  again.load()
  assert.ok(again.isForgotten(other.self))
})

// Machine names: each machine publishes its own, all others learn it, and no machine can rename another.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { whileActive } from '../../../src/base/worker.ts'
import type { Found } from '../../../src/content/records/types.ts'
import type { Member } from '../../../src/core/member.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import { MachineNameSync, type MachinesDeps, machinePrefix } from '../../../src/peer/node/machines.ts'
import { newPeerId } from '../../twins/dht.ts'
import { MemoryTable } from '../../twins/table.ts'

const random = seededRandom(1)
const [laptop, attic] = [newPeerId(random), newPeerId(random)]
const { signal } = new AbortController()

/** Records that everybody sees at once, each with its last writer. */
class Shared {
  readonly written = new Map<string, Found>()
  readonly watching = new Set<(found: Found) => void>()
  writes = 0

  write(key: string, author: PeerId, name: string): void {
    const sibling = { value: Buffer.from(name), author, writeId: `${++this.writes}`, atMs: 0 }
    const found = { key, siblings: [sibling], winner: sibling, context: 'seen' }
    this.written.set(key, found)
    for (const listener of this.watching) listener(found)
  }

  seenBy(author: PeerId): MachinesDeps['records'] {
    const nothing = (key: string): Found => ({ key, siblings: [], context: 'none' })
    return {
      get: async (key: string) => this.written.get(key) ?? nothing(key),
      put: async (key: string, value: Uint8Array) => this.write(key, author, Buffer.from(value).toString()),
      list: async () => ({ entries: [...this.written.values()], unreached: [] }),
      watch: (_prefix: string, listener: (found: Found) => void) => {
        this.watching.add(listener)
        return () => this.watching.delete(listener)
      },
    } as unknown as MachinesDeps['records']
  }
}

interface MembersTwin {
  standing: string
  peers: PeerId[]
  onChange: MachinesDeps['members']['onChange']
}

function machine(
  records: Shared,
  self: PeerId,
  name: string,
  { standing = 'member', peers = [laptop, attic], onChange = () => () => {} }: Partial<MembersTwin> = {},
): MachineNameSync {
  const members = {
    self,
    standing,
    members: () => peers.map((peer) => ({ peer, state: 'joined' }) as Member),
    onChange,
  }
  return new MachineNameSync(
    { members: members as MachinesDeps['members'], records: records.seenBy(self), table: new MemoryTable() },
    { name },
  )
}

test('each machine publishes its name once, and learns the others at once or at its next poll', async () => {
  const records = new Shared()
  using first = machine(records, laptop, 'laptop')
  const alone = await first.step(signal)
  assert.deepEqual(alone, { next: 'later', delayMs: 2_000 }, 'one is missing: it looks again soon')
  using second = machine(records, attic, 'attic')
  await second.step(signal)
  for (const { names } of [first, second])
    assert.deepEqual(
      names,
      new Map([
        [laptop, 'laptop'],
        [attic, 'attic'],
      ]),
    )
  assert.deepEqual(await first.step(signal), whileActive(3_600_000))
  assert.equal(records.writes, 2)
  using renamed = machine(records, laptop, 'old laptop')
  await renamed.step(signal)
  assert.equal(second.names.get(laptop), 'old laptop')
})

test('a name is ignored if another machine wrote it, or if it is invalid', async () => {
  const records = new Shared()
  using own = machine(records, laptop, 'laptop')
  records.write(machinePrefix + attic, laptop, 'mine')
  records.write(machinePrefix + laptop, attic, 'yours')
  for (const name of ['\u001b[2J', '<b>attic', 'x'.repeat(65), ' attic', ''])
    records.write(machinePrefix + attic, attic, name)
  await own.step(signal)
  assert.deepEqual(own.names, new Map([[laptop, 'laptop']]))
  assert.equal(records.written.get(machinePrefix + laptop)?.siblings[0]?.author, laptop, 'it has taken its name back')
})

test('a machine that rejoins with a new identity takes over its old name', async () => {
  const records = new Shared()
  using own = machine(records, laptop, 'laptop')
  const forgotten = newPeerId(random)
  for (const peer of [forgotten, attic, forgotten]) records.write(machinePrefix + peer, peer, 'attic')
  assert.deepEqual([...own.names.keys()], [laptop, attic])
})

test('a non-member knows its own name, and writes nothing', async () => {
  const records = new Shared()
  using hub = machine(records, laptop, 'hub', { standing: 'none' })
  await hub.step(signal)
  assert.deepEqual(hub.names, new Map([[laptop, 'hub']]))
  assert.equal(records.writes, 0)
})

test('the name of a new member is read at once, even if only other machines store it', async () => {
  const peers = [laptop]
  let tell: (change: { view: boolean }) => void = () => {}
  const onChange: MembersTwin['onChange'] = (listen) => {
    tell = listen
    return () => {}
  }
  using first = machine(new Shared(), laptop, 'laptop', { peers, onChange })
  let woken = 0
  first.onWork(() => woken++)
  assert.deepEqual(await first.step(signal), whileActive(3_600_000))
  tell({ view: true })
  assert.equal(woken, 0, 'everybody is known')
  peers.push(attic)
  tell({ view: true })
  assert.equal(woken, 1)
})

test('a name with punctuation reaches others whole, and the main record has its basic form', async () => {
  const records = new Shared()
  using own = machine(records, laptop, "Anna's MacBook (2)")
  using other = machine(records, attic, 'attic')
  await own.step(signal)
  assert.equal(other.names.get(laptop), "Anna's MacBook (2)")
  assert.equal(String(records.written.get(machinePrefix + laptop)?.winner?.value), 'Annas MacBook 2')
  for (const name of ['Annas MacBook 2', 'रसोई', '💻']) {
    own.rename(name)
    await own.step(signal)
    assert.equal(other.names.get(laptop), name)
  }
})

test('a name that arrives is stored without asking all members again', async (t) => {
  const records = new Shared()
  using own = machine(records, laptop, 'laptop')
  await own.step(signal)
  const refresh = t.mock.method(own, 'refresh')

  records.write(machinePrefix + attic, attic, 'attic')
  await own.step(signal)

  assert.equal(refresh.mock.callCount(), 0)
})

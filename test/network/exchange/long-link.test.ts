// A fetch widens its windows as far as a long link needs, within the budgets, and gives the bytes back.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as dagPb from '@ipld/dag-pb'
import * as fc from 'fast-check'
import { UnixFS } from 'ipfs-unixfs'
import type { CID } from 'multiformats/cid'
import { sleep } from '../../../src/base/clock.ts'
import { silentLog } from '../../../src/base/log.ts'
import { MiB } from '../../../src/base/quantities.ts'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { fillFrom } from '../../../src/content/files/write/fill.ts'
import type { NewFile } from '../../../src/content/files/write/new-file.ts'
import { openMemoryStore } from '../../../src/content/store/memory.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { limits } from '../../../src/core/limits.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import type { BlockReader, Channel } from '../../../src/core/ports.ts'
import { discardingWriter } from '../../../src/network/exchange/exchange.ts'
import { extraBytesAfter } from '../../../src/network/exchange/extra-window.ts'
import { Session, type SessionDeps } from '../../../src/network/exchange/fetch-session.ts'
import { exchangeLimits } from '../../../src/network/exchange/limits.ts'
import { MovingSupplier } from '../../../src/network/exchange/moving-supplier.ts'
import { Pacing } from '../../../src/network/exchange/pacing.ts'
import { Siblings } from '../../../src/network/exchange/siblings.ts'
import type { SupplierEvents } from '../../../src/network/exchange/supplier.ts'
import { newThrottles, ThrottledChannel } from '../../../src/network/exchange/throttled-network.ts'
import { WindowBudget } from '../../../src/network/exchange/window-budget.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { dagOf } from './dags.ts'

const { all, perFetch, perPeer } = exchangeLimits.extraBytesMax
const bytes = fc.integer({ min: 0, max: 64 * MiB })

test('a window grows within its budget, and shrinks no faster than the sender uses it up', async () => {
  const samples = fc.record({
    extraBytes: bytes,
    receivedBytes: bytes,
    freeBytes: bytes,
    elapsedMs: fc.integer({ min: 1, max: 5_000 }),
    roundTripMs: fc.integer({ min: 0, max: 1_000 }),
  })
  await fc.assert(
    fc.property(samples, (sample) => {
      const after = extraBytesAfter(sample)
      assert.ok(after >= Math.max(0, sample.extraBytes - sample.receivedBytes))
      assert.ok(after <= sample.extraBytes + sample.freeBytes)
      if (sample.roundTripMs < exchangeLimits.longLinkMs) assert.ok(after <= sample.extraBytes)
    }),
    { numRuns: 1_000 },
  )
})

test('from any size, a window settles at twice what its link carries in a round trip', async () => {
  const roundTrips = fc.integer({ min: 1, max: 1_000 })
  await fc.assert(
    fc.property(bytes, roundTrips, fc.integer({ min: 0, max: perPeer }), (linkBytes, roundTripMs, firstBytes) => {
      const carriedBytes = linkBytes + MiB / 4
      let extraBytes = firstBytes
      for (let round = 0; round < 64; round++) {
        const receivedBytes = Math.min(carriedBytes, limits.streamWindowBytes + extraBytes)
        const freeBytes = perPeer - extraBytes
        extraBytes = extraBytesAfter({ extraBytes, receivedBytes, elapsedMs: roundTripMs, roundTripMs, freeBytes })
      }

      const neededBytes = Math.min(perPeer, Math.max(0, 2 * carriedBytes - limits.streamWindowBytes))
      assert.equal(extraBytes, roundTripMs < exchangeLimits.longLinkMs ? 0 : neededBytes)
    }),
    { numRuns: 1_000 },
  )
})

test('greedy windows keep to the limits for a peer, a fetch and all fetches', async () => {
  const steps = fc.array(fc.record({ peer: fc.nat(5), fetch: fc.nat(3), wanted: bytes }), { minLength: 30 })
  await fc.assert(
    fc.property(steps, (taken) => {
      const budget = new WindowBudget()
      const fetches = [{}, {}, {}, {}]
      const windows = taken.map(({ peer, fetch, wanted }) => {
        const window = { peer: String(peer) as PeerId, fetch: fetches[fetch]!, extraBytes: 0 }
        window.extraBytes = Math.min(wanted, budget.freeBytesFor(window))
        budget.update(window)
        return window
      })

      const sum = (some: typeof windows) => some.reduce((total, { extraBytes }) => total + extraBytes, 0)
      assert.ok(sum(windows) <= all)
      for (const ofPeer of Map.groupBy(windows, ({ peer }) => peer).values()) assert.ok(sum(ofPeer) <= perPeer)
      for (const ofFetch of Map.groupBy(windows, ({ fetch }) => fetch).values()) assert.ok(sum(ofFetch) <= perFetch)
    }),
  )
})

const { leaves, root } = dagOf({ leaves: 128, leafBytes: MiB, width: 128 })

interface Link {
  roundTripMs: number
  pingMs?: number
  mayWiden?: boolean
}

/** A fetch from a sender that answers every request after one round trip, however many there are. */
async function fetchOver({ roundTripMs, pingMs, mayWiden = true }: Link) {
  const clock = new VirtualClock()
  const peer = 'sender' as PeerId
  const store = await openMemoryStore({ disk: new MemoryDisk(), linksOf, clock })
  const { download, windows } = newThrottles(clock, {})
  const most = { requestedBytes: 0, streamBytes: 0, readAheadBytes: 0 }
  let requestedBytes = 0

  const connect = async (_provider: unknown, events: SupplierEvents) => ({
    peer,
    close: () => {},
    ask(cids: CID[]) {
      requestedBytes += cids.length * MiB
      most.requestedBytes = Math.max(most.requestedBytes, requestedBytes)
      clock.timer(roundTripMs, async () => {
        for (const cid of cids) {
          requestedBytes -= MiB
          await events.onAnswer(cid, leaves.find((leaf) => leaf.cid.equals(cid))!.bytes)
          most.streamBytes = Math.max(most.streamBytes, events.extraWindowBytes!())
        }
      })
    },
  })
  const deps: SessionDeps = {
    self: 'receiver' as PeerId,
    store,
    writer: discardingWriter(store),
    linksOf,
    async *findProviders() {
      yield { peer, addresses: [], via: 'peers' }
    },
    members: () => [],
    connect,
    windows,
    mayWiden: () => mayWiden,
    pingMsOf: () => pingMs,
    pacing: new Pacing({ download, clock }, { bytesPerSecond: undefined }),
    siblings: new Siblings(),
    clock,
    log: silentLog,
  }

  const session = new Session(deps, root, {})
  await clock.until(session.fetchAll(leaves.map(({ cid }) => cid)))

  const onExtraBytes = (extraBytes: number) => {
    most.readAheadBytes = extraBytes
  }
  const use = (work: () => Promise<void>) => session.use(leaves[0]!.cid, work, { onExtraBytes })
  const close = () => clock.until(session[Symbol.asyncDispose]())
  return { clock, windows, most, use, close }
}

test('a long link widens the requests, the stream and the read-ahead until the fetch ends', async () => {
  const { clock, windows, most, use, close } = await fetchOver({ roundTripMs: 400 })
  await clock.until(use(async () => {}))

  assert.ok(most.requestedBytes > 2 * exchangeLimits.fetchWindowBytes)
  assert.equal(most.streamBytes, perPeer)
  assert.ok(most.readAheadBytes > 0)

  await close()
  assert.equal(windows.takenBytes, 0)
})

test('a fetch keeps its extra bytes while a block is being written, and returns them when idle', async () => {
  const { clock, windows, use, close } = await fetchOver({ roundTripMs: 400 })

  await clock.until(use(() => sleep(clock, 5_000)))
  assert.ok(windows.takenBytes > 0)

  await clock.until(sleep(clock, 2_000))
  assert.equal(windows.takenBytes, 0)
  await close()
})

const ordinaryLinks: Record<string, Link> = {
  'a LAN': { roundTripMs: 5 },
  'a slow disk on a LAN': { roundTripMs: 400, pingMs: 1 },
  'a stranger': { roundTripMs: 400, mayWiden: false },
}
for (const [name, link] of Object.entries(ordinaryLinks)) {
  test(`${name} gets the ordinary windows`, async () => {
    const { most, close } = await fetchOver(link)
    assert.equal(most.streamBytes, 0)
    await close()
  })
}

test("the extra bytes reach a supplier's stream", () => {
  const widenings: number[] = []
  const stream = {
    widenWindow: (extraBytes: number) => widenings.push(extraBytes),
    read: () => new Promise(() => {}),
  }
  const channel = new ThrottledChannel(stream as unknown as Channel, newThrottles(new VirtualClock(), {}))
  const deps = { network: { onDirect: () => () => {} }, reopen: async () => channel }

  new MovingSupplier(deps, channel, { onAnswer: () => {}, onGone: () => {}, extraWindowBytes: () => MiB })
  assert.deepEqual(widenings, [MiB])
})

test('a file writer requests as many more leaves as the fetch allows', async () => {
  const links = leaves.map(({ cid }) => ({ Hash: cid, Name: '', Tsize: MiB }))
  const Data = new UnixFS({ type: 'file', blockSizes: leaves.map(() => BigInt(MiB)) }).marshal()
  const fileRoot = Block.of(codecs.dagPb, dagPb.encode({ Data, Links: links }))

  const mostRequestedWith = async (extraBytes: number) => {
    let requested = 0
    let most = 0
    const reader: BlockReader = {
      get: async () => fileRoot,
      async use(_cid, _work, options) {
        options?.onExtraBytes?.(extraBytes)
        most = Math.max(most, ++requested)
        await new Promise(setImmediate)
        requested--
      },
    }
    await fillFrom(reader, fileRoot.cid, { has: async () => false } as unknown as NewFile)
    return most
  }

  assert.equal(await mostRequestedWith(0), 16)
  assert.equal(await mostRequestedWith(10 * MiB), 26)
})

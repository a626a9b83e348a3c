// Fetching in virtual time: from one or several providers, from slow, corrupt, stalling and vanishing ones, with blocks
// already stored, and when a fetch must fail. The tests check what the caller sees: content, report, error and time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { CID } from 'multiformats/cid'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { type Block, codecs } from '../../../src/core/block.ts'
import type { Progress } from '../../../src/core/progress.ts'
import { times } from '../../../src/core/times.ts'
import { dagOf, largeDag, leafOf } from './dags.ts'
import { assertHas, bytesFrom, failureOf, fetchAll, putAll, World, type WorldPeer } from './world.ts'

const MiB = 1024 * 1024

test('a whole DAG is fetched from one provider, each block once, and is durable', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 500 })
  const provider = await world.provider('provider', dag.blocks)
  const fetcher = await world.peer('fetcher')
  const report = await fetchAll(world, fetcher, dag)
  fetcher.disk.crash()
  await assertHas(fetcher, dag)
  assert.deepEqual(report, { blocks: dag.blocks.length, bytes: dag.bytes, sources: { provider: dag.bytes } })
  assert.equal(provider.exchange.status().bytesSent, dag.bytes)
  assert.equal(fetcher.exchange.status().bytesReceived, dag.bytes)
})

test('excluded links are skipped, with everything below them', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 40 })
  await world.provider('provider', dag.blocks)
  const fetcher = await world.peer('fetcher')
  using lease = fetcher.store.lease('fetch')
  const session = fetcher.exchange.session(dag.root, lease)
  const besidesLeaves = (block: Block) => linksOf(block).filter(({ code }) => code !== codecs.raw)
  await world.clock.until(session.fetchDag(dag.root, { linksOf: besidesLeaves }))
  for (const { cid } of dag.blocks) assert.equal(fetcher.store.has(cid), cid.code !== codecs.raw)
  await world.clock.until(session.fetchDag(dag.root))
  await assertHas(fetcher, dag)
  await world.clock.until(session[Symbol.asyncDispose]())
})

test('a block used without `isKept` is stored only if another caller keeps it', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 3, leafBytes: 100_000 })
  await world.provider('provider', dag.blocks)
  const fetcher = await world.peer('fetcher')
  using lease = fetcher.store.lease('use')
  const session = fetcher.exchange.session(dag.root, lease)
  const used: string[] = []
  const use = (cid: CID) => session.use(cid, async (block) => void used.push(`${block.cid}`), { isKept: false })
  const [first, second, third] = dag.leaves.map(({ cid }) => cid) as [CID, CID, CID]
  await world.clock.until(Promise.all([use(first), use(second), session.get(second), session.get(third), use(third)]))
  await world.clock.until(session[Symbol.asyncDispose]())
  assert.deepEqual(used.toSorted(), dag.leaves.map(({ cid }) => `${cid}`).toSorted())
  assert.deepEqual(
    [first, second, third].map((cid) => fetcher.store.has(cid)),
    [false, true, true],
  )
})

test('a fetch leaves no stream and no timer behind', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 20 })
  await world.provider('provider', dag.blocks)
  await world.provider('lacking', dag.leaves)
  const fetcher = await world.peer('fetcher')
  await fetchAll(world, fetcher, dag)
  await world.clock.settle()
  for (const peer of world.network.peers.values()) assert.equal(peer.channels.size, 0, `streams of ${peer.self}`)
  assert.equal(world.clock.pendingTimers, 0)
})

test('a hint is enough before any search has found a provider', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 10 })
  const provider = await world.peer('provider', { blocks: dag.blocks })
  const fetcher = await world.peer('fetcher', {
    async *findProviders() {
      await new Promise(() => {})
    },
  })
  using lease = fetcher.store.lease('fetch')
  const session = fetcher.exchange.session(dag.root, lease, { hints: [provider.network.info] })
  await world.clock.until(session.fetchDag(dag.root))
  await assertHas(fetcher, dag)
})

test('three providers all contribute, with few duplicates', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 64, leafBytes: MiB, width: 64 })
  const line = { delayMs: 10, bytesPerSecond: 20 * MiB }
  const providers: WorldPeer[] = []
  for (const name of ['one', 'two', 'three']) providers.push(await world.provider(name, dag.blocks, line))
  const fetcher = await world.peer('fetcher')
  const startMs = world.clock.monotonicMs()
  const report = await fetchAll(world, fetcher, dag)
  const tookMs = world.clock.monotonicMs() - startMs
  await assertHas(fetcher, dag)
  for (const provider of providers) assert.ok(bytesFrom(report, provider) > 0.15 * dag.bytes, provider.network.self)
  assert.ok(tookMs < 2_200, `${tookMs} ms; one alone takes 3,200`)
  const sentBytes = providers.reduce((sum, { exchange }) => sum + exchange.status().bytesSent, 0)
  assert.ok(sentBytes < 1.2 * dag.bytes, `${sentBytes} of ${dag.bytes} bytes were sent`)
})

test('a DAG is assembled from providers that each have half of the blocks', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 600 })
  const nodes = dag.blocks.slice(dag.leaves.length)
  const odd = await world.provider(
    'odd',
    dag.leaves.filter((_, at) => at % 2 === 1),
  )
  const even = await world.provider('even', [...nodes, ...dag.leaves.filter((_, at) => at % 2 === 0)])
  const fetcher = await world.peer('fetcher')
  const report = await fetchAll(world, fetcher, dag)
  await assertHas(fetcher, dag)
  assert.ok(bytesFrom(report, odd) >= 300_000 && bytesFrom(report, even) >= 300_000)
})

test('a slow provider does not decide when a fetch ends', async () => {
  const took: number[] = []
  for (const hasSlow of [false, true]) {
    await using world = new World()
    const dag = largeDag()
    if (hasSlow) await world.provider('slow', dag.blocks, { delayMs: 100, bytesPerSecond: 100_000 })
    await world.provider('fast', dag.blocks, { delayMs: 10, bytesPerSecond: 50 * MiB })
    const fetcher = await world.peer('fetcher')
    const startMs = world.clock.monotonicMs()
    await fetchAll(world, fetcher, dag)
    await assertHas(fetcher, dag)
    took.push(world.clock.monotonicMs() - startMs)
  }
  const [alone = 0, withSlow = 0] = took
  assert.ok(withSlow < 1.5 * alone + 500, `${withSlow} ms with a slow one, ${alone} ms without`)
})

async function fetchSeries(speeds: number[]) {
  await using world = new World()
  const dag = dagOf({ leaves: 256, leafBytes: MiB / 4, width: 4 })
  const providers: WorldPeer[] = []
  for (const [at, bytesPerSecond] of speeds.entries())
    providers.push(await world.provider(`provider ${at}`, dag.blocks, { delayMs: 1, bytesPerSecond }))
  const fetcher = await world.peer('fetcher')
  using lease = fetcher.store.lease('fetch')
  const startMs = world.clock.monotonicMs()
  const fetchEach = async () => {
    await using session = fetcher.exchange.session(dag.root, lease)
    for (const { cid } of dag.blocks.slice(256, 320)) await session.fetchDag(cid)
  }
  await world.clock.until(fetchEach())
  const sent = providers.reduce((sum, { exchange }) => sum + exchange.status().bytesSent, 0)
  return { tookMs: world.clock.monotonicMs() - startMs, overhead: sent / dag.bytes - 1 }
}

test('a series of files from equally fast providers is hardly sent twice', async () => {
  const { overhead } = await fetchSeries([20 * MiB, 20 * MiB])
  assert.ok(overhead < 0.05, `${overhead}`)
})

test('a slow provider does not delay a series of files', async () => {
  const [alone, withSlow] = [await fetchSeries([20 * MiB]), await fetchSeries([MiB / 4, 20 * MiB])]
  assert.ok(withSlow.tookMs < 1.5 * alone.tookMs, `${withSlow.tookMs} ms instead of ${alone.tookMs}`)
})

test('a provider that sends corrupt blocks is dropped, and they are not stored', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 100, leafBytes: 10_000 })
  const liar = await world.provider('liar', dag.blocks, { lies: true })
  const honest = await world.provider('honest', dag.blocks, { delayMs: 20, bytesPerSecond: MiB })
  const fetcher = await world.peer('fetcher')
  const report = await fetchAll(world, fetcher, dag)
  assert.equal(bytesFrom(report, liar), 0)
  assert.equal(bytesFrom(report, honest), dag.bytes)
  await assertHas(fetcher, dag)
  assert.deepEqual((await fetcher.store.verify()).problems, [])
})

test('if the only provider sends corrupt blocks, the fetch reports that and stores nothing', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 10 })
  const liar = await world.provider('liar', dag.blocks, { lies: true })
  const fetcher = await world.peer('fetcher')
  const failure = await failureOf(fetchAll(world, fetcher, dag))
  assert.equal(failure.code, 'NO_PROVIDERS')
  assert.match(failure.message, /liar: the data does not match the hash of block/)
  assert.equal(fetcher.store.stats().blocks, 0)
  const wastedBytes = liar.exchange.status().bytesSent
  assert.ok(wastedBytes < 20 * dag.blocks.at(-1)!.bytes.byteLength, `${wastedBytes} bytes were wasted on it`)
})

test('if some blocks of the only provider are corrupt, the others arrive and the fetch ends', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 60, leafBytes: 100_000 })
  const rotten = [dag.leaves[3]!, dag.leaves[40]!]
  const provider = await world.provider('provider', dag.blocks, { lies: rotten, bytesPerSecond: MiB })
  const fetcher = await world.peer('fetcher')
  const failure = await failureOf(fetchAll(world, fetcher, dag))
  assert.equal(failure.code, 'NO_PROVIDERS')
  assert.match(failure.message, /provider: the data does not match the hash of block/)
  assert.equal(fetcher.store.stats().blocks, dag.blocks.length - rotten.length)
  assert.ok(world.clock.monotonicMs() < 2 * times.lookUpMs)
  assert.ok(provider.exchange.status().bytesSent < 2 * dag.bytes)
})

test('bytes that are corrupted in transit are rejected', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 50, leafBytes: 50_000 })
  const garbler = await world.provider('garbler', dag.blocks)
  garbler.network.uplink.garble = (bytes) => bytes.map((byte, at) => (at % 5_000 === 0 ? byte ^ 255 : byte))
  await world.provider('honest', dag.blocks, { delayMs: 50 })
  const fetcher = await world.peer('fetcher')
  await fetchAll(world, fetcher, dag)
  await assertHas(fetcher, dag)
})

test('a second provider takes over when the first vanishes midway', async () => {
  await using world = new World()
  const dag = largeDag()
  const line = { delayMs: 10, bytesPerSecond: 10 * MiB }
  const leaver = await world.provider('leaver', dag.blocks, line)
  await world.provider('stayer', dag.blocks, line)
  const fetcher = await world.peer('fetcher')
  world.clock.timer(700, () => leaver.network.vanish())
  const report = await fetchAll(world, fetcher, dag)
  await assertHas(fetcher, dag)
  assert.ok(bytesFrom(report, leaver) > 0 && bytesFrom(report, leaver) < dag.bytes)
})

test('the only provider may vanish and come back', async () => {
  await using world = new World()
  const dag = largeDag()
  const { network } = await world.provider('only', dag.blocks, { bytesPerSecond: 10 * MiB })
  const fetcher = await world.peer('fetcher')
  world.clock.timer(1_000, () => network.vanish())
  world.clock.timer(1_000 + times.lookUpMs / 2, () => {
    network.machine.refuses = false
  })
  const report = await fetchAll(world, fetcher, dag)
  await assertHas(fetcher, dag)
  assert.equal(report.blocks, dag.blocks.length, 'no block was fetched again')
})

test('a second provider takes over when the first stalls', async () => {
  await using world = new World()
  const dag = largeDag()
  const line = { delayMs: 10, bytesPerSecond: 10 * MiB }
  const staller = await world.provider('staller', dag.blocks, line)
  await world.provider('steady', dag.blocks, line)
  const fetcher = await world.peer('fetcher')
  world.clock.timer(700, () => {
    staller.network.uplink.isStalled = true
  })
  const startMs = world.clock.monotonicMs()
  await fetchAll(world, fetcher, dag)
  await assertHas(fetcher, dag)
  const tookMs = world.clock.monotonicMs() - startMs
  assert.ok(tookMs < times.stallMs, `${tookMs} ms: it waited for the one that stalls`)
})

test('a third provider takes over when two stall on the same blocks', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 3 })
  for (const name of ['one', 'two']) (await world.provider(name, dag.blocks)).network.uplink.isStalled = true
  const fetcher = await world.peer('fetcher')
  world.clock.timer(5_000, () => void world.provider('three', dag.blocks))
  await fetchAll(world, fetcher, dag)
  await assertHas(fetcher, dag)
})

test('a good provider delivers a block however many others stall on it', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 1, leafBytes: 300_000 })
  for (const name of ['one', 'two', 'three', 'four']) {
    const { network } = await world.provider(name, dag.blocks, { bytesPerSecond: 5_000 })
    if (name > 'p') network.uplink.isStalled = true
  }
  await world.provider('good', dag.blocks, { bytesPerSecond: MiB })
  const fetcher = await world.peer('fetcher')
  await fetchAll(world, fetcher, dag)
  await assertHas(fetcher, dag)
  const tookMs = world.clock.monotonicMs()
  assert.ok(tookMs < times.stallMs + 5_000, `${tookMs} ms`)
})

test('a slow link is not a stall: bytes count, not only blocks', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 3, leafBytes: MiB })
  const modem = await world.provider('modem', dag.blocks, { bytesPerSecond: 20_000 })
  const fetcher = await world.peer('fetcher')
  await fetchAll(world, fetcher, dag)
  await assertHas(fetcher, dag)
  assert.equal(modem.exchange.status().bytesSent, dag.bytes, 'nothing was sent again')
})

test('a fetch gives up on a provider that sends only a trickle', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 1, leafBytes: MiB })
  await world.provider('dribbler', dag.blocks, { bytesPerSecond: 900 })
  const fetcher = await world.peer('fetcher')
  const failure = await failureOf(fetchAll(world, fetcher, dag))
  assert.equal(failure.code, 'NO_PROVIDERS')
  assert.ok(world.clock.monotonicMs() < 2 * (times.stallMs + times.lookUpMs))
})

test('if the only provider stalls, the fetch fails in bounded time and reports why', async () => {
  await using world = new World()
  const dag = largeDag()
  const staller = await world.provider('staller', dag.blocks)
  staller.network.uplink.isStalled = true
  const fetcher = await world.peer('fetcher')
  const startMs = world.clock.monotonicMs()
  const failure = await failureOf(fetchAll(world, fetcher, dag))
  assert.equal(failure.code, 'NO_PROVIDERS')
  assert.match(failure.message, new RegExp(`${dag.root}: of 1 provider 1 sent nothing .staller`))
  const tookMs = world.clock.monotonicMs() - startMs
  assert.ok(tookMs < times.dialMs + times.stallMs + times.lookUpMs, `${tookMs} ms`)
})

test('if the only provider is lost, the fetch reports the wait', async () => {
  await using world = new World()
  const dag = largeDag()
  const { network } = await world.provider('only', dag.blocks, { bytesPerSecond: 10 * MiB })
  const fetcher = await world.peer('fetcher')
  world.clock.timer(1_000, () => {
    network.machine.refuses = true
    network.vanish()
  })
  const shown: { atMs: number; note: string }[] = []
  const onProgress = ({ note = '' }: Progress) => void shown.push({ atMs: world.clock.monotonicMs(), note })
  const failure = await failureOf(fetchAll(world, fetcher, dag, { onProgress }))
  assert.equal(failure.code, 'NO_PROVIDERS')
  assert.ok(shown.some(({ note }) => /^lost only: .*; looking for others, giving up in 2\d/.test(note)))
  const gaps = shown.map(({ atMs }, index) => atMs - (shown[index - 1]?.atMs ?? 0))
  assert.ok(Math.max(...gaps) <= 3_000, `${Math.max(...gaps)} ms of silence`)
})

test('a fetch that finds no provider reports that after its timeout', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 3 })
  const fetcher = await world.peer('fetcher')
  const startMs = world.clock.monotonicMs()
  const failure = await failureOf(fetchAll(world, fetcher, dag))
  const tookMs = world.clock.monotonicMs() - startMs
  assert.equal(failure.code, 'NO_PROVIDERS')
  assert.match(failure.message, new RegExp(`${dag.root}: no provider was found`))
  assert.ok(tookMs >= times.lookUpMs && tookMs < times.lookUpMs + times.dialMs, `${tookMs} ms`)
})

test('the error names or counts the providers that are dead or lack the content', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 3 })
  const dead = await world.provider('dead', dag.blocks)
  dead.network.machine.refuses = true
  await world.provider('empty', [])
  const fetcher = await world.peer('fetcher')
  const failure = await failureOf(fetchAll(world, fetcher, dag))
  assert.equal(failure.code, 'NO_PROVIDERS')
  assert.match(failure.message, /of 2 providers 1 lacks it and 1 could not be reached \(dead: .* refuses connections\)/)
})

test('dead providers, however many, do not keep a live one from being asked', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 3 })
  for (let index = 0; index < 20; index++) {
    const { network } = await world.provider(`dead ${index}`, [])
    if (index % 2 === 0) network.machine.refuses = true
    else network.machine.isOn = false
  }
  await world.provider('live', dag.blocks)
  const fetcher = await world.peer('fetcher')
  await fetchAll(world, fetcher, dag)
  await assertHas(fetcher, dag)
})

test('a provider that comes late is found, and one that gets the missing block later is asked again', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 20 })
  const late = leafOf(1_000)
  const [first, ...rest] = dag.blocks
  const fetcher = await world.peer('fetcher')
  world.clock.timer(8_000, () => void world.provider('late', [...rest, late]))
  world.clock.timer(16_000, () => void putAll(world.providers[0]!.store, [first!]))
  await fetchAll(world, fetcher, dag)
  await assertHas(fetcher, dag)
})

test('an aborted fetch throws the reason, and received blocks are not fetched again', async () => {
  await using world = new World()
  const dag = largeDag()
  const provider = await world.provider('provider', dag.blocks, { bytesPerSecond: 10 * MiB })
  const fetcher = await world.peer('fetcher')
  const stop = new AbortController()
  const reason = new Error('enough')
  world.clock.timer(1_500, () => stop.abort(reason))
  assert.equal(await failureOf(fetchAll(world, fetcher, dag, { signal: stop.signal })), reason)
  await world.clock.settle()
  assert.equal(provider.network.channels.size, 0, 'the provider is let go')
  const { blocks } = fetcher.store.stats()
  assert.ok(blocks > 5 && blocks < dag.blocks.length, `${blocks} blocks had come`)
  const report = await fetchAll(world, fetcher, dag)
  assert.equal(report.blocks, dag.blocks.length - blocks)
  await assertHas(fetcher, dag)
})

test('after a crash, the next fetch gets the missing blocks', async () => {
  await using world = new World()
  const dag = largeDag()
  await world.provider('provider', dag.blocks)
  const before = await world.peer('before')
  await putAll(before.store, dag.blocks.slice(0, 20))
  using lease = before.store.lease('fetch')
  const writer = before.store.writer(lease)
  for (const block of dag.blocks.slice(20)) await writer.put(block)
  before.disk.crash()
  const after = await world.peer('after', { disk: before.disk })
  const report = await fetchAll(world, after, dag)
  assert.equal(report.blocks, dag.blocks.length - 20)
  await assertHas(after, dag)
})

test('a crash during a slow fetch loses only a second of transfer', async () => {
  await using world = new World()
  const dag = largeDag()
  await world.provider('provider', dag.blocks, { bytesPerSecond: 10 * MiB })
  const before = await world.peer('before')
  const stop = new AbortController()
  const crash = new Error('power cut')
  world.clock.timer(2_500, () => {
    before.disk.crash()
    stop.abort(crash)
  })
  assert.equal(await failureOf(fetchAll(world, before, dag, { signal: stop.signal })), crash)
  const after = await world.peer('after', { disk: before.disk })
  const { bytes } = await fetchAll(world, after, dag)
  assert.ok(bytes < dag.bytes - 10 * MiB, `${bytes} of ${dag.bytes} bytes came again`)
  await assertHas(after, dag)
})

test('a single block is returned verified, and an unavailable one does not delay others', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 3 })
  await world.provider('provider', dag.blocks)
  const fetcher = await world.peer('fetcher')
  using lease = fetcher.store.lease('fetch')
  const session = fetcher.exchange.session(dag.root, lease)
  const stop = new AbortController()
  const missing = failureOf(session.get(leafOf(10).cid, { signal: stop.signal }))
  for (const { cid, bytes } of dag.blocks)
    assert.deepEqual(Buffer.from((await world.clock.until(session.get(cid))).bytes), Buffer.from(bytes))
  const reason = new Error('not that important')
  stop.abort(reason)
  assert.equal(await missing, reason)
  await world.clock.until(session[Symbol.asyncDispose]())
})

test('a block that a caller waits for overtakes the rest of a large fetch', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 64, leafBytes: MiB, width: 64 })
  await world.provider('provider', dag.blocks, { bytesPerSecond: 8 * MiB })
  const fetcher = await world.peer('fetcher')
  using lease = fetcher.store.lease('fetch')
  const session = fetcher.exchange.session(dag.root, lease)
  const all = session.fetchDag(dag.root)
  await world.clock.advance(500)
  await world.clock.until(session.get(dag.leaves.at(-1)!.cid))
  const tookMs = world.clock.monotonicMs()
  assert.ok(tookMs < 4_000, `${tookMs} ms, where all of it takes 8,000`)
  await world.clock.until(all)
  await world.clock.until(session[Symbol.asyncDispose]())
  await assertHas(fetcher, dag)
})

test('a provider does not send faster than its link allows', async () => {
  await using world = new World()
  const dag = largeDag()
  const { network } = await world.provider('provider', dag.blocks, { bytesPerSecond: 10 * MiB })
  const fetcher = await world.peer('fetcher')
  let most = 0
  const look = () => {
    const carriedBytes = (world.clock.monotonicMs() / 1_000) * 10 * MiB
    most = Math.max(most, network.machine.sentBytes - carriedBytes)
    if (carriedBytes < dag.bytes) world.clock.timer(100, look)
  }
  look()
  await fetchAll(world, fetcher, dag)
  assert.ok(most > 0 && most < 3 * MiB, `${most} bytes were on their way at once`)
})

test('a fetch migrates to a better connection as soon as there is one, without loss', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 64, leafBytes: MiB / 4, width: 64 })
  const provider = await world.provider('provider', dag.blocks, { delayMs: 10, bytesPerSecond: MiB })
  const fetcher = await world.peer('fetcher')
  const done = fetchAll(world, fetcher, dag)
  await world.clock.advance(3_000)
  const [before] = provider.network.channels
  fetcher.network.tellDirect(provider.network.self)
  await world.clock.advance(1_000)
  assert.ok(before && !provider.network.channels.has(before), 'the old stream is dropped')
  const { sources, bytes } = await done
  assert.equal(bytes, dag.bytes)
  assert.deepEqual(sources, { provider: dag.bytes })
  await assertHas(fetcher, dag)
})

test('blocks for a Bitswap peer take a new stream once there is a better connection, without loss', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 64, leafBytes: MiB / 4, width: 64 })
  const provider = await world.provider('provider', dag.blocks, { delayMs: 10, bytesPerSecond: MiB, onlyBitswap: true })
  const fetcher = await world.peer('fetcher')
  const done = fetchAll(world, fetcher, dag)
  await world.clock.advance(3_000)
  const before = provider.network.channels

  provider.network.tellDirect(fetcher.network.self)
  await world.clock.advance(5_000)
  assert.equal(provider.network.channels.difference(before).size, 1)
  assert.equal((await done).bytes, dag.bytes)
  await assertHas(fetcher, dag)
})

// Fetches in the open network: from programs with other limits, over HTTPS, and with outdated provider records.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../../src/base/clock.ts'
import { ByteReader } from '../../../src/base/frames.ts'
import { httpsUrlOf } from '../../../src/core/address.ts'
import {
  bitswapProtocol,
  blockPart,
  messageOf,
  presencePart,
  readMessage,
} from '../../../src/network/exchange/bitswap-message.ts'
import { exchangeLimits } from '../../../src/network/exchange/limits.ts'
import { dagOf } from './dags.ts'
import { assertHas, failureOf, fetchAll, World } from './world.ts'

/** A Bitswap server that silently drops the wants beyond `most`, as boxo does. */
async function forgetful(world, dags, most) {
  const blocks = new Map(dags.flatMap((dag) => dag.blocks).map((block) => [`${block.cid}`, block]))
  const server = world.network.join('kubo')
  const counts = { queued: 0, dropped: 0 }
  world.others.push(server)

  await server.handle(bitswapProtocol, { streamsMax: 9 }, async (channel) => {
    const back = await server.open(channel.peer, [bitswapProtocol])
    const reader = new ByteReader((options) => channel.read(options))
    const answer = async (wants) => {
      counts.queued += wants.length
      await sleep(world.clock, 80)
      counts.queued -= wants.length
      await back.write(messageOf(wants.map(({ cid }) => blockPart(cid, blocks.get(`${cid}`).bytes))))
    }

    for (let frame = await reader.frame(1 << 22); frame; frame = await reader.frame(1 << 22)) {
      const wants = [...readMessage(frame)].map(({ want }) => want).filter(({ cancel }) => !cancel)
      counts.dropped += wants.splice(most - counts.queued).length
      if (wants.length > 0) void answer(wants)
    }
  })
  return counts
}

test('parallel fetches stay within the wantlist of boxo', async () => {
  await using world = new World()
  const dags = [1, 2, 3].map(() => dagOf({ leaves: 800, leafBytes: 50, width: 800 }))
  const counts = await forgetful(world, dags, 1_024)
  const { store, exchange } = await world.peer('fetcher')

  const fetch = async ({ root }) => {
    using lease = store.lease('fetch')
    await using session = exchange.session(root, lease)
    await session.fetchDag(root)
  }
  await world.clock.until(Promise.all(dags.map(fetch)))
  assert.equal(counts.dropped, 0)
})

test('wants that a peer has dropped are sent again before the peer counts as stalled', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 8 })
  const counts = await forgetful(world, [dag], 4)
  const fromMs = world.clock.monotonicMs()

  await fetchAll(world, await world.peer('fetcher'), dag)
  assert.equal(counts.dropped, 4)
  assert.ok(world.clock.monotonicMs() - fromMs < 3 * exchangeLimits.bitswapRepeatMs)
})

const naming = (...providers) =>
  async function* (_, { skips } = {}) {
    yield* providers.filter(({ peer }) => !skips?.(peer)).slice(0, 20)
  }

function departed(world, name) {
  const { machine, info } = world.network.join(name)
  Object.assign(machine, { isOn: false, host: undefined })
  return info
}

test('an outdated address is replaced by one from another source, or from a lookup', async () => {
  for (const source of ['another', 'lookup']) {
    await using world = new World()
    const dag = dagOf({ leaves: 2 })
    const { info } = (await world.peer('provider', { blocks: dag.blocks })).network
    const outdated = { ...departed(world, 'former place'), peer: info.peer }

    const ways =
      source === 'lookup'
        ? { findProviders: naming(outdated), findAddresses: naming(info) }
        : { findProviders: naming(outdated, info) }
    const fetcher = await world.peer('fetcher', ways)

    // The simulated network would otherwise remember the right address.
    const open = fetcher.network.open.bind(fetcher.network)
    fetcher.network.open = async (target, ...more) => {
      await sleep(world.clock, 100)
      if (!target.addresses.includes(info.addresses[0])) throw new Error('nobody is there')
      return await open(target, ...more)
    }
    await fetchAll(world, fetcher, dag)
    await assertHas(fetcher, dag)
  }
})

test('providers that have left do not hide a live one', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 2 })
  const gone = Array.from({ length: 85 }, (_, at) => departed(world, `gone ${at}`))
  const { info } = (await world.peer('provider', { blocks: dag.blocks })).network
  const fetcher = await world.peer('fetcher', { findProviders: naming(...gone, info), findAddresses: naming() })

  await fetchAll(world, fetcher, dag)
  await assertHas(fetcher, dag)
})

test('whenever a fetch gives up, it tells unreachable providers from none', async () => {
  await using world = new World()
  const fetcher = await world.peer('fetcher', { findProviders: naming(departed(world, 'gone')) })

  for (let patienceMs = 1_000; patienceMs < 12_000; patienceMs += 1_000) {
    const { message } = await failureOf(fetchAll(world, fetcher, dagOf({ leaves: 1 }), { patienceMs }))
    assert.match(message, /of 1 provider 1 could not be reached \(gone: /)
  }
})

test('HTTPS multiaddrs become URLs', () => {
  for (const [address, url] of Object.entries({
    '/dns4/store.test/tcp/443/https': 'https://store.test',
    '/dns/store.test/https': 'https://store.test',
    '/ip6/2001:db8::1/tcp/8443/tls/http': 'https://[2001:db8::1]:8443',
    '/ip4/192.0.2.1/tcp/443/tls/sni/store.test/http': 'https://store.test',
    '/dns/store.test/tls/http/http-path/a%2Fb': 'https://store.test/a/b',
    '/dns4/store.test/tcp/80/http': undefined,
    '/dns4/store.test/tcp/443/tls/ws': undefined,
    '/dns4/user@store.test/tcp/443/https': undefined,
    '/dns4/store.test/tcp/99999/https': undefined,
  }))
    assert.equal(httpsUrlOf(address), url, address)
})

/** Fetches from a provider with two HTTPS addresses. `answer` may change the honest response. */
async function overHttps(answer) {
  await using world = new World()
  const dag = dagOf({ leaves: 40 })
  const https = async (url, { accept }) => {
    assert.equal(accept, 'application/vnd.ipld.raw')
    const block = dag.blocks.find(({ cid }) => url.endsWith(`/ipfs/${cid}?format=raw`))
    return { status: 200, body: block ? [block.bytes] : [], ...(await answer(url, world.clock)) }
  }

  const provider = { peer: 'store', addresses: ['/dns/one.test/https', '/dns/two.test/https'] }
  const fetcher = await world.peer('fetcher', { https, findProviders: naming(provider) })
  const fromMs = world.clock.monotonicMs()
  await fetchAll(world, fetcher, dag)
  await assertHas(fetcher, dag)
  return world.clock.monotonicMs() - fromMs
}

test('an HTTPS provider is used although it is sometimes busy, or one of its addresses fails', async () => {
  let count = 0
  await overHttps(() => ++count % 5 === 0 && { status: 429, retryAfter: '2', body: [] })
  assert.equal(await overHttps(() => ++count % 7 === 0 && { status: 500 }), 0, 'a passing error causes no wait')
  await overHttps((url) => url.includes('one.test') && { status: 500 })
})

test('a fetch outlasts the pause that a gateway asks for, and sends it no request meanwhile', async () => {
  const inSeconds = () => '120'
  const asDate = (untilMs) => new Date(untilMs).toUTCString()

  for (const [status, format] of [
    [429, inSeconds],
    [429, asDate],
    [502, inSeconds],
    [504, inSeconds],
  ]) {
    const firstMs = new Map()
    let earlyCount = 0
    const tookMs = await overHttps((url, clock) => {
      const { host } = new URL(url)
      if (url.includes('bafkqaaa') && !firstMs.has(host)) return undefined
      if (!firstMs.has(host)) firstMs.set(host, clock.nowMs())

      const sinceMs = clock.nowMs() - firstMs.get(host)
      if (sinceMs > 0 && sinceMs < 119_000) earlyCount++
      return sinceMs === 0 && { status, retryAfter: format(clock.nowMs() + 120_000) }
    })
    assert.equal(earlyCount, 0)
    assert.ok(tookMs >= 119_000 && tookMs < 130_000, `${tookMs}`)
  }
})

test('a fetch outlasts the pause that a router asks for, and searches again while a router is still searching', async () => {
  for (const obstacle of ['pause', 'search']) {
    await using world = new World()
    const dag = dagOf({ leaves: 2 })
    const { info } = (await world.peer('provider', { blocks: dag.blocks })).network
    const readyMs = world.clock.monotonicMs() + (obstacle === 'pause' ? 60_000 : 5_000)

    async function* findProviders(_, { signal, onPause }) {
      const leftMs = readyMs - world.clock.monotonicMs()
      if (leftMs <= 0) yield info
      else if (obstacle === 'pause') onPause(leftMs)
      else await sleep(world.clock, 35_000, signal)
    }
    const fetcher = await world.peer('fetcher', { findProviders, findAddresses: naming() })
    await fetchAll(world, fetcher, dag)
    await assertHas(fetcher, dag)
  }
})

test('an unreadable item of a Bitswap message does not cost the others', () => {
  const [block] = dagOf({ leaves: 1 }).blocks
  const unreadable = presencePart({ bytes: Uint8Array.of(9, 9) }, true)
  const read = (parts) => [...readMessage(Buffer.concat(messageOf(parts).slice(1)))]

  assert.equal(read([unreadable, blockPart(block.cid, block.bytes)]).length, 1)
  assert.throws(() => read(Array(exchangeLimits.bitswapUnreadableMax + 1).fill(unreadable)), { code: 'PEER_BROKEN' })
})

test('wrong, endless, missing and late answers over HTTPS end in an error', async () => {
  function* endless() {
    for (;;) yield new Uint8Array(65_536)
  }
  for (const [answer, reason] of [
    [() => ({ body: [Buffer.from('forged')] }), /does not match the hash/],
    [() => ({ body: endless() }), /the limit is 2097152/],
    [() => ({ status: 404 }), /lacks it/],
    [() => ({ status: 403 }), /lacks it/],
    [() => ({ status: 500, body: [Buffer.from('ipld: could not find node')] }), /lacks it/],
    [() => ({ status: 500, body: [Buffer.from('out of memory')] }), /status 500/],
    [() => ({ status: 429, retryAfter: '3600' }), /is busy/],
    [() => ({ status: 429, retryAfter: '50' }), /is busy/],
    [() => new Promise(() => {}), /could not be reached .*two\.test/],
  ])
    await assert.rejects(overHttps(answer), reason)
})

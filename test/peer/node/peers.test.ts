// Peers in one process over real sockets: fetching from several holders, including ones that send wrong data, have
// corrupted blocks, disappear or lack half of the content.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { after, test } from 'node:test'
import { CID } from 'multiformats/cid'
import { codecs } from '../../../src/core/block.ts'
import { Home } from '../../../src/peer/home/home.ts'
import type { LocalPeer } from '../../../src/peer/operations/local-peer.ts'
import { openPeer } from '../../../src/peer/operations/open.ts'
import { until } from '../../twins/until.ts'

const directory = await mkdtemp(join(tmpdir(), 'potluck-peers-'))
after(() => rm(directory, { recursive: true, force: true }))
const film = randomBytes(24 << 20)
await writeFile(join(directory, 'film'), film)

const open = (name: string, { capacity = 100e9 } = {}) =>
  openPeer({
    home: new Home(join(directory, name)),
    online: true,
    doing: 'start',
    flags: { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false, capacity },
  })

/** `count` peers that have the film, and one that has not and is connected to them all. */
async function withCluster(
  name: string,
  count: number,
  work: (cid: string, holders: LocalPeer[], eve: LocalPeer) => Promise<void>,
) {
  const holders: LocalPeer[] = []
  // She holds nothing for others, so that she has to fetch.
  const eve = await open(`${name}-eve`, { capacity: 0 })
  try {
    const { line } = await eve.invite()
    let cid = ''
    for (let index = 0; index < count; index++) {
      const holder = await open(`${name}-${index}`)
      holders.push(holder)
      await holder.join(line)
      // Small blocks, so that there is something left to ask of whoever answers last.
      cid = (await holder.add(join(directory, 'film'), { profile: 'unixfs-v0-2015' })).cid
    }
    await until('all have met', async () => {
      for (const peer of [eve, ...holders]) if ((await aliveAt(peer)) !== count + 1) return false
      return true
    })
    await work(cid, holders, eve)
  } finally {
    for (const peer of [...holders, eve]) await peer[Symbol.asyncDispose]()
  }
}

async function aliveAt(peer: LocalPeer): Promise<number> {
  let alive = 0
  for await (const { liveness } of peer.members()) if (liveness === 'alive') alive++
  return alive
}

async function rot(name: string): Promise<void> {
  const blocks = join(directory, name, 'blocks')
  for (const shard of await readdir(blocks))
    for (const file of await readdir(join(blocks, shard))) {
      const path = join(blocks, shard, file)
      const bytes = await readFile(path)
      bytes[7]! ^= 0xff
      await writeFile(path, bytes)
    }
}

const signal = () => AbortSignal.timeout(60_000)

test('several holders contribute, and the written file equals the added one', () =>
  withCluster('three', 3, async (cid, holders, eve) => {
    const output = join(directory, 'three-output')
    const got = await eve.get(cid, { output, signal: signal() })
    // On a busy machine the last one to answer may find that nothing is left to ask of it.
    const sources = Object.keys(got.sources)
    const ids = holders.map((peer) => peer.identity().peerId as string)
    assert.ok(sources.length >= 2 && sources.every((source) => ids.includes(source)), sources.join())
    assert.deepEqual(await readFile(output), film)
    assert.ok(eve.settings.mdns === false)
  }))

test('a holder with corrupted blocks is detected, and the others supply the rest', () =>
  withCluster('rot', 2, async (cid, _holders, eve) => {
    await rot('rot-0')
    const output = join(directory, 'rot-output')
    await eve.get(cid, { output, signal: signal() })
    assert.deepEqual(await readFile(output), film)
    assert.deepEqual((await eve.verify()).problems, [])
  }))

test('a holder that vanishes in the middle costs only its share', () =>
  withCluster('vanish', 2, async (cid, [first], eve) => {
    const output = join(directory, 'vanish-output')
    let closing: Promise<void> | undefined
    await eve.get(cid, {
      output,
      signal: signal(),
      onProgress: ({ phase, done }) => {
        if (phase === 'fetching' && done > 4 << 20) closing ??= first?.[Symbol.asyncDispose]()
      },
    })
    assert.ok(closing)
    await closing
    assert.deepEqual(await readFile(output), film)
  }))

test('an interrupted fetch resumes where it stopped', () =>
  withCluster('resume', 1, async (cid, [holder], eve) => {
    const stop = new AbortController()
    const stopped = eve.pinAdd(cid, {
      signal: stop.signal,
      onProgress: ({ phase, done }) => phase === 'fetching' && done > 8 << 20 && stop.abort(new Error('enough')),
    })
    await assert.rejects(stopped, /enough/)
    const before = eve.identity().peerId
    const got = await eve.get(cid, { output: join(directory, 'resume-output'), signal: signal() })
    const fetched = got.sources[holder?.identity().peerId ?? ''] ?? 0
    assert.ok(fetched > 0 && fetched < film.byteLength - (4 << 20), `${fetched} bytes were fetched again`)
    assert.equal(eve.identity().peerId, before)
  }))

test('content fetched into a file is stored once, and can still be read, served and pinned', () =>
  withCluster('once', 1, async (_cid, [holder], eve) => {
    const output = join(directory, 'once-output')
    const { cid } = await holder!.add(join(directory, 'film'))
    const storeBytes = async () => {
      const status = await eve.status()
      return 'store' in status ? status.store.bytes : Number.NaN
    }
    await eve.get(cid, { output, signal: signal() })
    assert.ok((await storeBytes()) < 1 << 20, 'the file alone has it')
    const read = async (peer: LocalPeer) =>
      Buffer.concat(await Array.fromAsync(peer.cat(cid, { offset: 5_000_000, length: 1_000_000, signal: signal() })))
    await holder!.pinRemove(cid, { now: true })
    await holder!.gc()
    assert.deepEqual(await read(holder!), film.subarray(5_000_000, 6_000_000), 'she gives it to others')
    await holder![Symbol.asyncDispose]()
    await eve.pinAdd(cid, { signal: signal() })
    assert.ok((await storeBytes()) > film.byteLength)
    await rm(output)
    assert.deepEqual(await read(eve), film.subarray(5_000_000, 6_000_000), 'a pin does not rely on a file of hers')
  }))

test('reading a range of a remote file fetches only the blocks that it needs', () =>
  withCluster('range', 1, async (cid, _holders, eve) => {
    const bytes = Buffer.concat(
      await Array.fromAsync(eve.cat(cid, { offset: 10_000_000, length: 100, signal: signal() })),
    )
    assert.deepEqual(bytes, film.subarray(10_000_000, 10_000_100))
    const status = await eve.status()
    assert.ok('store' in status && status.store.bytes < 4 << 20)
  }))

test('a deadline ends a search for content that no peer has', () =>
  withCluster('nobody', 1, async (_cid, _holders, eve) => {
    const nobody = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy'
    await assert.rejects(eve.pinAdd(nobody, { signal: AbortSignal.timeout(1_500) }), { name: 'TimeoutError' })
    const found = await Array.fromAsync(eve.find(nobody, { signal: signal() }))
    assert.deepEqual(found, [])
  }))

test('a setting that needs no restart is in force at once, and the others see it', () =>
  withCluster('settings', 1, async (_cid, [holder], eve) => {
    await holder!.config('capacity', '7GB')
    await holder!.config('zone', 'attic')
    await holder!.config('name', 'old laptop')
    await holder!.config('gateway', '127.0.0.1:1')
    await holder!.config('hubs', 'http://127.0.0.1:1')
    await holder!.config('copies', '2')
    await holder!.config('announce', '/dns4/home.example/tcp/4101')
    const { capacity, zone, gateway } = holder!.settings
    assert.deepEqual([capacity, zone, gateway], [7e9, 'attic', '127.0.0.1:8101'])
    const checks = await Array.fromAsync(holder!.doctor())
    assert.ok(checks.some(({ message }) => message.includes('http://127.0.0.1:1')))
    const { cid } = await holder!.add(Readable.from(['a note']))
    assert.equal((await holder!.status(cid)).copies, 2)
    assert.ok(holder!.identity().addresses[0]?.startsWith('/dns4/home.example/tcp/4101/p2p/'))
    await assert.rejects(holder!.config('announce', '/ip4/300.1.1.1/tcp/1'), { code: 'ADDRESS_INVALID' })
    assert.deepEqual(await holder!.config('announce'), { announce: ['/dns4/home.example/tcp/4101'] })
    assert.equal((await holder!.status()).replicas?.capacity, 7e9)
    await until('the others know', async () => {
      const seen = (await Array.fromAsync(eve.members())).find(({ self }) => !self)
      return seen?.name === 'old laptop' && seen.zone === 'attic' && seen.capacity === 7e9
    })
  }))

test('a copy that no other member can hold stays here, whatever the options', async () => {
  await using peer = await open('alone')
  const bytes = Uint8Array.from({ length: 100_000 }, (_, index) => index)
  const added = peer.add(Readable.from([bytes]), { offload: true, signal: signal() })
  const error = (await added.catch((error) => error)) as { code: string; message: string }
  assert.equal(error.code, 'COPIES_UNAVAILABLE', error.message)
  await peer.gc()
  const [, cid = ''] = /^(bafk\w+) stays on this machine/.exec(error.message) ?? []
  assert.deepEqual(Buffer.concat(await Array.fromAsync(peer.cat(cid))), Buffer.from(bytes))
  await assert.rejects(peer.add(Readable.from([bytes]), { pin: false, copies: 2 }), { code: 'REQUEST_INVALID' })
})

test('a CID stays announced while a pin with another codec needs it', async () => {
  await using peer = await open('codecs')
  const announcing = async () => {
    const status = await peer.status()
    return 'workers' in status && status.workers?.find(({ name }) => name === 'announcing')?.status
  }
  // One byte that is a file, and a number in CBOR.
  const { cid } = await peer.add(Readable.from([Uint8Array.of(1)]))
  const number = CID.createV1(codecs.dagCbor, CID.parse(cid).multihash).toString()
  await peer.pinAdd(number)
  await peer.pinRemove(cid, { now: true })
  assert.match(String(await announcing()), / of 1 root/)
  await peer.pinRemove(number, { now: true })
  await until('nothing is announced', async () => (await announcing()) === 'nothing to announce')
})

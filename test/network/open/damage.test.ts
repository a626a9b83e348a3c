// Outside a cluster, a pin that has lost a block is reported everywhere, until it is repaired or removed.
import assert from 'node:assert/strict'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { partsOf } from '../../../src/interfaces/library/open.ts'
import { bytesOf, eventually, MiB } from '../../twins/cluster.ts'
import { until } from '../../twins/until.ts'
import { addText, homesFor, open } from './homes.ts'

/** Damages the block file that contains these bytes. */
async function rot(home, bytes) {
  for (const entry of await readdir(join(home, 'blocks'), { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue

    const path = join(entry.parentPath, entry.name)
    const stored = await readFile(path)
    if (stored.includes(bytes)) return await writeFile(path, stored.reverse())
  }
  assert.fail('no block file has these bytes')
}

/** Which of the ways to ask say that the pin is damaged. */
async function reportsOn(peer, cid) {
  const listed = (await Array.fromAsync(peer.pinList())).find((pin) => pin.cid === cid)
  const { state, held } = await peer.status(cid)
  const { problems } = await peer.status()
  const checks = await Array.fromAsync(peer.doctor())

  return {
    status: state === 'incomplete' && held === 0,
    list: listed.state === 'incomplete',
    problems: problems.some(({ message }) => message.includes(cid)),
    doctor: checks.some(({ ok, message }) => !ok && message.includes(cid)),
    verify: (await peer.verify()).problems.some(({ problem }) => problem.includes(cid)),
  }
}

const allSay = (isDamaged) =>
  Object.fromEntries(['status', 'list', 'problems', 'doctor', 'verify'].map((way) => [way, isDamaged]))

for (const profile of ['unixfs-v1-2025', 'unixfs-v0-2015'])
  test(`${profile}: a lost leaf does not stop a collection, and is reported until it is back`, async (t) => {
    const { start, path } = await homesFor(t)
    const film = bytesOf(3 * MiB, 1)
    let peer = await start('a', open)
    const { cid } = await peer.add(film, { profile })
    const intact = await addText(peer, 'intact')
    await addText(peer, 'garbage', { pin: false })
    await rot(path('a'), film.subarray(MiB, MiB + 64))

    assert.equal((await peer.verify()).problems.length, 1)
    assert.ok((await peer.status()).problems.some(({ kind }) => kind === 'rot'))
    const { blocks, incomplete } = await peer.gc()
    assert.deepEqual({ blocks, incomplete }, { blocks: 1, incomplete: [cid] })
    await peer.close()

    peer = await start('a', open)
    assert.deepEqual(await reportsOn(peer, cid), allSay(true))
    assert.deepEqual(await reportsOn(peer, intact), allSay(false))

    const other = await start('b', open)
    await other.add(film, { profile })
    await peer.connect(other.identity().addresses[0])
    await peer.wait()
    assert.deepEqual(await reportsOn(peer, cid), allSay(false))
    await other.close()
    assert.ok((await buffer(peer.cat(cid))).equals(film))
  })

test('a damaged pin is fetched again from a connected peer, without being asked', async (t) => {
  const { start, path } = await homesFor(t)
  const film = bytesOf(3 * MiB, 1)
  const [peer, other] = [await start('a', open), await start('b', open)]
  const { cid } = await peer.add(film)
  await other.add(film)
  await peer.connect(other.identity().addresses[0])

  await rot(path('a'), film.subarray(MiB, MiB + 64))
  assert.equal((await peer.verify()).problems.length, 1)
  await eventually('the pin is repaired', async () => (await peer.status(cid)).state === 'held')

  await other.close()
  assert.ok((await buffer(peer.cat(cid))).equals(film))
})

test('`wait` does not call a damaged pin done', async (t) => {
  const { start, path } = await homesFor(t)
  const film = bytesOf(2 * MiB, 1)
  const peer = await start('a', open)
  const { cid } = await peer.add(film)
  await rot(path('a'), film.subarray(0, 64))
  await peer.verify()

  const error = await peer.wait({ timeoutMs: 1_000 }).catch((error) => error)
  assert.deepEqual([error.code, error.reasons.map(({ kind, pin }) => [kind, pin])], ['UNSETTLED', [['lost', cid]]])
})

test('while an inner node is lost, a collection keeps what may be below it, and names the pin', async (t) => {
  const { start, path } = await homesFor(t)
  const peer = await start('a', open)
  const leases = t.mock.method(partsOf(peer).local.rpc.deps.store, 'lease')
  const below = await addText(peer, 'only the lost node links to this', { pin: false })
  const padding = bytesOf(100_000, 2)
  const inner = await peer.dag.put({ padding, below: CID.parse(below) }, { pin: false })
  const { cid } = await peer.dag.put({ inner: CID.parse(inner.cid) })
  await rot(path('a'), padding.subarray(0, 64))

  const { blocks, incomplete } = await peer.gc()
  assert.deepEqual({ blocks, incomplete }, { blocks: 0, incomplete: [cid] })
  assert.deepEqual(await reportsOn(peer, cid), allSay(true))

  // A repair that is under way must not keep the blocks of a removed pin.
  await until('a repair has begun', () =>
    leases.mock.calls.some(({ arguments: [reason] }) => reason === `repair ${cid}`),
  )
  await peer.pinRemove(cid)
  assert.deepEqual(
    (await peer.status()).problems.filter(({ kind }) => kind === 'lost'),
    [],
  )
  assert.equal((await peer.gc()).kept, 0)
})

test('a file that was added by reference, and has changed, leaves its pin incomplete after a restart', async (t) => {
  const { start, path } = await homesFor(t)
  await writeFile(path('film'), bytesOf(2 * MiB, 3))
  let peer = await start('a', open)
  const { cid } = await peer.add(path('film'), { reference: true })

  await writeFile(path('film'), bytesOf(2 * MiB, 4))
  await peer.verify()
  await peer.close()

  peer = await start('a', open)
  assert.deepEqual(await reportsOn(peer, cid), allSay(true))
})

// Which operations start a grace period, on whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { seededRandom } from '../../../src/base/random.ts'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { streamOf } from '../../../src/lab/sim/peer/program.ts'
import { NodeError } from '../../../src/peer/home/errors.ts'
import { contentOf, simulatedCluster } from '../silence/cluster.ts'

test('an add without a pin, and a CAR, survive automatic collections', async () => {
  using machines = await simulatedCluster(2)
  const [one, other] = machines

  const { cid } = await machines.call(one.peer.add(contentOf('awaits its pin'), { pin: false }))
  const car = await machines.call(Array.fromAsync(one.peer.exportCar(cid)))
  await machines.call(other.peer.importCar(streamOf(Buffer.concat(car)), { pin: false }))

  for (const { store, peer } of machines) {
    await machines.call(store.gc())
    assert.equal(store.has(CID.parse(cid)), true)
    await machines.call(peer.gc())
    assert.equal(store.has(CID.parse(cid)), false)
  }
})

/** Fetches content whose provider lacks the last block. Returns the error, and whether the rest survives a collection. */
async function afterFailure(fetch) {
  using machines = await simulatedCluster(2)
  const [provider, fetcher] = machines
  const bytes = seededRandom(1).bytes(2_500_000)
  const { cid } = await machines.call(provider.peer.add(streamOf(bytes), { pin: false }))
  const links = linksOf(await machines.call(provider.store.get(CID.parse(cid))))

  for (const link of [CID.parse(cid), links[0], links[1]])
    await machines.call(provider.store.pins.add(link, { recursive: false }))
  await machines.call(provider.peer.gc())

  const error = await machines.call(fetch(fetcher.peer, cid).then(assert.fail, (error) => error))
  await machines.call(fetcher.store.gc())
  return { error, isKept: fetcher.store.has(links[0]) }
}

test('an interrupted pin keeps what it has fetched, as its error says', async () => {
  const { error, isKept } = await afterFailure((peer, cid) => peer.pinAdd(cid))

  assert.match(error.message, /3 blocks \(.*\) fetched so far will be reused/)
  assert.equal(isKept, true)
})

test('a pin whose caller went away keeps what it has fetched', async () => {
  const { isKept } = await afterFailure((peer, cid) => {
    const controller = new AbortController()
    const onProgress = ({ done }) => done > 2_000_000 && controller.abort(new NodeError('CLIENT_GONE', 'it went away'))
    return peer.pinAdd(cid, { signal: controller.signal, onProgress })
  })
  assert.equal(isKept, true)
})

test('a read, a canceled pin and an oversized one keep nothing, and promise nothing', async () => {
  const canceled = (peer, cid) => {
    const controller = new AbortController()
    const onProgress = ({ done }) => done > 2_000_000 && controller.abort()
    return peer.pinAdd(cid, { signal: controller.signal, onProgress })
  }
  const oversized = (peer, cid) => peer.pinAdd(cid, { maxSize: 2_000_000 })

  for (const fetch of [(peer, cid) => Array.fromAsync(peer.cat(cid)), canceled, oversized]) {
    const { error, isKept } = await afterFailure(fetch)
    assert.doesNotMatch(error.message, /reused/)
    assert.equal(isKept, false)
  }
})

// A home directory of 0.7.0 has no leaf marks. A running peer makes them by itself, once.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { Store } from '../../src/content/store/open.ts'
import { createPeer } from '../../src/index.ts'
import { withFolder } from '../content/store/stores.ts'
import { lacksRelease, openRelease } from '../twins/last-release.ts'
import { until } from '../twins/until.ts'

const commit = 'ef3b1aac'
const skip = (await lacksRelease(commit)) ?? false
const chunkBytes = 256 * 1024

test(`after an upgrade from ${commit}, a collection reads no file data with CIDv0`, { skip }, (t) =>
  withFolder(async (directory) => {
    const options = { home: join(directory, 'home'), listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
    const content = randomBytes(4 * chunkBytes)

    await using release = await openRelease(commit)
    const old = await import(pathToFileURL(join(release.source, 'src/index.ts')).href)
    await using oldPeer = await old.createPeer(options)
    const { cid } = await oldPeer.add(content, { profile: 'unixfs-v0-2015' })
    await oldPeer.close()

    const markLeaves = t.mock.method(Store.prototype, 'markLeaves')
    await using upgraded = await createPeer(options)
    await until('the leaves are being marked', () => markLeaves.mock.callCount() > 0)
    await markLeaves.mock.calls[0].result
    await upgraded.close()

    await using peer = await createPeer(options)
    const get = t.mock.method(Store.prototype, 'get')
    await peer.gc()
    // The scrub reads under raw CIDs.
    const nodesRead = get.mock.calls.map(({ arguments: [read] }) => `${read}`).filter((read) => read.startsWith('Qm'))
    assert.deepEqual([...new Set(nodesRead)], [cid])

    assert.equal(markLeaves.mock.callCount(), 1)
    assert.ok(content.equals(await buffer(peer.cat(cid))))
  }),
)

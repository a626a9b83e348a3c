// Writers that are too large for a small real disk, beside a pin, a trashed pin and an unpinned write. None of them may
// cost the user any of those. The test of followed names is in test/peer/public/follow/pins.slow.test.ts.

import assert from 'node:assert/strict'
import { globSync, mkdirSync, readFileSync, statfsSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { sourceAt } from '../../../src/cli/source.ts'
import { carOf } from '../../../src/content/files/read/car.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { remotePeer } from '../../../src/peer/http-client/remote-peer.ts'
import { PinCopier } from '../../../src/peer/kubo/import/copy-pin.ts'
import { serve } from '../../interfaces/kubo/client.ts'
import { bytesOf, Cluster, digest, Machine, MiB } from '../../twins/cluster.ts'
import { needsRoot, withSmallDisk } from '../../twins/small-disk.ts'

/** Enough for a writer to commit some of its blocks before it is full. */
const diskBytes = 120 * MiB
const huge = bytesOf(150 * MiB, 1)
const piecesOf = (bytes, size) =>
  Array.from({ length: bytes.byteLength / size }, (_, at) => bytes.subarray(at * size, (at + 1) * size))

const others = new Cluster()
after(() => others[Symbol.asyncDispose]())
const stranger = await others.start('stranger')
const hugeFile = stranger.write('huge', huge)
for (const [at, piece] of piecesOf(huge, 3 * MiB).entries()) stranger.write(`many/${at}`, piece)

const full = { code: /^(STORE_FULL|DISK_FULL)$/ }

async function follow({ peer, disk }, fileBytes) {
  const directory = `files-of-${fileBytes}`
  for (const [at, piece] of piecesOf(huge, fileBytes).entries()) stranger.write(`${directory}/${at}`, piece)
  await stranger.peer.folders.share(stranger.at(directory), { yes: true })
  await stranger.peer.folders.scan(directory)

  const { ticket } = await stranger.peer.links.create(directory, { ticket: true })
  await assert.rejects(peer.get(ticket, { follow: true, output: join(disk, 'followed') }), { code: 'NO_ROOM' })
}

async function upload({ peer, disk }, content) {
  mkdirSync(join(disk, 'inbox'))
  await peer.folders.share(join(disk, 'inbox'), { yes: true })
  const { url } = await peer.links.create('inbox', { upload: true })
  const status = await fetch(`${url}/video`, { method: 'PUT', body: content, duplex: 'half' }).then(
    (response) => response.status,
    // The refusal may close the connection while the rest is still being sent.
    (error) => (['EPIPE', 'ECONNRESET'].includes(error.cause?.code) ? 503 : error),
  )
  assert.equal(status, 503)
}

const ownWriters = {
  'add of a file': ({ peer }) => assert.rejects(peer.add(hugeFile), full),
  'add of a directory': ({ peer }) => assert.rejects(peer.add(stranger.at('many')), full),
  'add without a pin': ({ peer }) => assert.rejects(peer.add(hugeFile, { pin: false }), full),
  'import of a file through HTTP': async ({ api }) => {
    const blocks = piecesOf(huge, MiB).map((bytes) => Block.of(codecs.raw, bytes))
    const car = stranger.write('huge.car', await buffer(carOf([blocks[0].cid], blocks)))
    await assert.rejects(api.importCar(await sourceAt(car)), full)
  },
  'folder put through HTTP': async ({ api }) => {
    await api.folders.create('docs', { yes: true })
    await assert.rejects(api.folders.put('docs', 'huge', await sourceAt(hugeFile)), full)
  },
  "Kubo's add": async ({ peer }) => {
    await using client = await serve({ peer })
    await assert.rejects(client.add(huge))
  },
  "Kubo's files/write": async ({ peer }) => {
    await using client = await serve({ peer })
    await assert.rejects(client.rpc('files/write?arg=/huge&create=true', [['file', huge]]))
  },
  'pin add': async ({ peer }) => {
    const { cid } = await stranger.peer.add(hugeFile, { pin: false })
    await peer.join((await stranger.peer.invite()).line)
    await assert.rejects(peer.pinAdd(cid), full)
  },
  'import from Kubo': async ({ peer }) => {
    const { cid } = await stranger.peer.add(hugeFile, { pin: false })
    const kubo = { block: async (each) => (await stranger.peer.rpc.deps.store.get(each)).lasting().bytes }
    const copier = new PinCopier({ ...peer.rpc.deps, kubo, onBlock() {} })
    await assert.rejects(copier.copy({ cid }, { publishes: false, signal: new AbortController().signal }), full)
  },
  'a part of an upload that fits only without another': async ({ peer }) => {
    await peer.folders.create('bucket', { yes: true })
    const folder = await peer.rpc.deps.needOnline().folders.attach('bucket')
    using _first = await peer.uploads.claimRoom(folder, 60 * MiB)
    await assert.rejects(peer.uploads.claimRoom(folder, 60 * MiB), { code: 'UPLOADS_FULL' })
  },
  "a bucket's object": async ({ peer }) => {
    await peer.folders.create('bucket', { yes: true })
    const folder = await peer.rpc.deps.needOnline().folders.attach('bucket')
    const content = Readable.from(piecesOf(huge, MiB))
    await assert.rejects(peer.served.ingestObject(folder, content, { expectedBytes: huge.byteLength }), full)
  },
}

const strangersWriters = {
  'a followed ticket with large files': (place) => follow(place, 30 * MiB),
  'a followed ticket with small files': (place) => follow(place, MiB / 4),
  "a guest's upload that fits only once": (place) => upload(place, huge.subarray(0, 50 * MiB)),
  "a guest's upload of unknown size": (place) => upload(place, Readable.from(piecesOf(huge, MiB))),
}

/** Every file of the peer that writes content: the writer above that tries it, or why there is none. */
const sources = {
  'add of a file': ['operations/adding.ts', 'operations/dir/edit-run.ts', 'sharing/gate/gate.ts'],
  'import of a file through HTTP': ['operations/import-car.ts'],
  'folder put through HTTP': ['ground/folders/files.ts'],
  "Kubo's add": ['kubo/writes.ts'],
  "Kubo's files/write": ['kubo/files/writes.ts'],
  'import from Kubo': ['kubo/import/copy-pin.ts'],
  "a bucket's object": ['buckets/ingest.ts'],
  'a followed ticket with large files': ['sharing/tickets/follow/stage.ts', 'sharing/tickets/guest/download.ts'],
  "a guest's upload of unknown size": ['sharing/links/receiving.ts'],
  'not tried: a followed name': ['public/follow/source.ts', 'sharing/tickets/follow/from-store.ts'],
  "not tried: the user's own, of unknown size": [
    'operations/dag.ts',
    'operations/offloading.ts',
    'operations/unpinned-blocks.ts',
    'public/deny/list-import.ts',
  ],
  'not tried: it has measured its room before': [
    'buckets/uploads-join.ts',
    'mounts/mounted-folder.ts',
    'public/outside/outside.ts',
  ],
  "not tried: the user's files, for which nothing yields": [
    'ground/reading/content.ts',
    'operations/folders/restore.ts',
  ],
  'not tried: a cache, or a wrapper': ['mounts/block-source.ts', 'node/vault.ts'],
  'not tried: a few nodes, or blocks that are here already': [
    'ground/pins/pinned-path.ts',
    'ground/pins/pins.ts',
    'ground/reading/offline-content.ts',
    'kubo/files/file-tree.ts',
    'kubo/files/root.ts',
    'operations/get-pinned.ts',
    'sharing/tickets/owner/sent-files.ts',
  ],
}

test('the table has every writer', () => {
  const top = join(import.meta.dirname, '../../../src/peer')
  const writes = (file) => /\.writer\(|\bwriteTo\(/.test(readFileSync(join(top, file), 'utf8'))
  assert.deepEqual(globSync('**/*.ts', { cwd: top }).filter(writes).sort(), Object.values(sources).flat().sort())

  for (const name of Object.keys(sources))
    assert.ok(name in ownWriters || name in strangersWriters || name.startsWith('not tried: '), name)
})

for (const [name, write] of Object.entries({ ...strangersWriters, ...ownWriters }))
  test(`${name} fails, and displaces nothing`, needsRoot, (t) =>
    withSmallDisk(t, `${diskBytes}`, async (disk) => {
      const machine = new Machine(disk, { api: '127.0.0.1:0', gateway: '127.0.0.1:0' })
      await machine.start()
      await using _stopping = { [Symbol.asyncDispose]: () => machine.stop() }
      const { peer } = machine

      const contents = [bytesOf(2 * MiB, 2), bytesOf(2 * MiB, 3), bytesOf(20 * MiB, 4)]
      const cids = [
        await peer.add(contents[0]),
        await peer.add(contents[1]),
        await peer.add(contents[2], { pin: false }),
      ].map(({ cid }) => cid)
      await peer.pinRemove(cids[1])

      await write({ peer, disk, api: remotePeer(JSON.parse(machine.read('home/api.json'))) })
      if (name in strangersWriters) {
        const { bavail, bsize } = statfsSync(disk)
        assert.ok(bavail * bsize > 0.07 * diskBytes, `only ${bavail * bsize} bytes are free`)
      }

      await peer.add(bytesOf(2 * MiB, 5))
      for (const [at, cid] of cids.entries()) assert.equal(digest(await machine.cat(cid)), digest(contents[at]))
    }),
  )

test('a write that fits after eviction displaces the unpinned write', needsRoot, (t) =>
  withSmallDisk(t, `${diskBytes}`, async (disk) => {
    const machine = new Machine(disk, {})
    await machine.start()
    await using _stopping = { [Symbol.asyncDispose]: () => machine.stop() }

    await machine.peer.add(bytesOf(50 * MiB, 4), { pin: false })
    const { size } = await machine.peer.add(stranger.write('half', huge.subarray(0, 75 * MiB)))
    assert.equal(size, 75 * MiB)
  }),
)

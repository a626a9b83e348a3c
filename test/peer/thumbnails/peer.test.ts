// Thumbnails from a real peer, through the library and the HTTP API.
import assert from 'node:assert/strict'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { after, test } from 'node:test'
import sharp from 'sharp'
import { systemClock as clock } from '../../../src/base/clock.ts'
import { Block } from '../../../src/core/block.ts'
import { openApiServer } from '../../../src/interfaces/http/server.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { openPeer } from '../../../src/peer/operations/open.ts'
import { Decoder } from '../../../src/peer/thumbnails/decoder.ts'
import { ThumbnailFailure } from '../../../src/peer/thumbnails/failure.ts'
import { thumbnailLimits as limits } from '../../../src/peer/thumbnails/limits.ts'
import { Thumbnails } from '../../../src/peer/thumbnails/thumbnails.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { heic, photo, svg } from './pictures.ts'

const directory = await mkdtemp(join(tmpdir(), 'potluck-thumbnails-'))
const home = new Home(directory)
const flags = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
const peer = await openPeer({ home, online: true, doing: 'start', flags })
after(async () => {
  await peer[Symbol.asyncDispose]()
  await rm(directory, { recursive: true })
})
await peer.folders.create('photos')
const put = (folder: string, name: string, bytes: Uint8Array) => peer.folders.put(folder, name, Readable.from([bytes]))
const thumbnail = (folder: string, name: string) => buffer(peer.folders.thumbnail(folder, name))
const cached = () => readdir(home.at('thumbnails')).catch(() => [] as string[])
const pictureOf = (seed: number) => photo(seed, { width: 640, height: 480 })

test('the operation gives thumbnails of a path and its versions, from the cache once it has them', async () => {
  const first = await put('photos', 'a.jpg', await photo(1, { width: 2400, height: 600 }))
  await put('photos', 'a.jpg', await pictureOf(2))
  await using server = await openApiServer(peer, { host: '127.0.0.1', port: 0, token: 'token', version: '1' })
  const ask = (args: object) =>
    fetch(`${server.address}/api/v1/folder/thumbnail`, {
      method: 'POST',
      headers: { authorization: 'Bearer token', 'content-type': 'application/json' },
      body: JSON.stringify({ name: 'photos', file: 'a.jpg', ...args }),
    })
  const widthOf = async (args: object) => (await sharp(await (await ask(args)).bytes()).metadata()).width
  assert.equal(await widthOf({}), 320)
  assert.equal(await widthOf({ size: 'large' }), 640)
  assert.equal(await widthOf({ size: 'large', cid: first.cid }), 1920)
  assert.equal((await ask({ size: 'huge' })).status, 400)
  // A cached thumbnail is not reached by its CID through another path.
  await put('photos', 'b.jpg', svg)
  assert.equal((await ask({ file: 'b.jpg', size: 'large', cid: first.cid })).status, 404)

  const restarted = new Thumbnails({ clock, home, reading: peer.reading }, new Decoder({ clock }, { script: 'none' }))
  const { cid } = Block.of(0x55, await pictureOf(2))
  assert.deepEqual(await restarted.of({ cid }, 'small'), await thumbnail('photos', 'a.jpg'))
})

test('files that get no thumbnail say why', async () => {
  const huge = Buffer.alloc(limits.inputBytesMax + 1, '\xff\xd8\xff\0', 'latin1')
  const files = [
    [Buffer.from('only text'), /not a picture/],
    [Buffer.alloc(0), /not a picture/],
    [svg, /not a picture/],
    [heic, /no decoder/],
    [huge, /larger than 64/],
    [(await pictureOf(3)).subarray(0, 9000), /damaged or incomplete/],
  ] as const
  for (const [bytes, message] of files) {
    await put('photos', 'bad.jpg', bytes)
    await assert.rejects(thumbnail('photos', 'bad.jpg'), { code: 'NO_THUMBNAIL', message })
  }
  await assert.rejects(thumbnail('photos', ''), { code: 'REQUEST_INVALID' })
  const checks = await Array.fromAsync(peer.doctor())
  assert.match(checks.find(({ check }) => check === 'thumbnails')!.message, /HEIC/)
})

test('failures are remembered, and a crash only for a while', async () => {
  const picture = await pictureOf(4)
  await put('photos', 'c.jpg', picture)
  const reasons = ['crashed', 'damaged'] as const
  let decoded = 0
  const decoder = {
    support: async () => ({ formats: ['JPEG'] }),
    decode: () => Promise.reject(new ThumbnailFailure(reasons[decoded++]!)),
  } as unknown as Decoder
  const clock = new VirtualClock()
  const thumbnails = new Thumbnails({ clock, home, reading: peer.reading }, decoder)
  for (const reason of [...reasons, 'damaged']) {
    for (const size of ['small', 'large'] as const)
      await assert.rejects(thumbnails.of(Block.of(0x55, picture), size), { reason })
    await clock.advance(limits.retryMs)
  }
  assert.equal(decoded, 2)
})

test('thumbnails of a private folder are never written to disk, nor served by CID alone', async (t) => {
  await peer.folders.create('diary', { private: true })
  const picture = await pictureOf(5)
  await put('diary', 'secret.jpg', picture)
  const before = await cached()
  assert.equal((await sharp(await thumbnail('diary', 'secret.jpg')).metadata()).width, 320)
  assert.deepEqual(await cached(), before)
  // Instead of answering from a cache, it looks for the picture among the plain content.
  t.mock.method(peer.reading, 'run', () => Promise.reject(new Error('not there')))
  await assert.rejects(peer.thumbnails.of(Block.of(0x55, picture), 'small'), /not there/)
})

test('garbage collection deletes the thumbnails of what it has deleted', async (t) => {
  // A peer without folders: a collection spares what was written while any of their background work was under way.
  const home = new Home(await mkdtemp(join(tmpdir(), 'potluck-thumbnails-')))
  t.after(() => rm(home.path, { recursive: true }))
  await using peer = await openPeer({ home, online: false, doing: 'test' })
  const cached = () => readdir(home.at('thumbnails'))
  const pinned = await pictureOf(7)
  await peer.add(Readable.from([pinned]))
  await peer.thumbnails.of(Block.of(0x55, pinned), 'small')
  const picture = await pictureOf(6)
  const { cid } = await peer.add(Readable.from([picture]), { pin: false })
  await peer.thumbnails.of(Block.of(0x55, picture), 'small')
  const before = await cached()
  await peer.gc()
  assert.deepEqual(
    await cached(),
    before.filter((name) => !name.startsWith(cid)),
  )
  assert.equal((await cached()).length, before.length - 1)
})

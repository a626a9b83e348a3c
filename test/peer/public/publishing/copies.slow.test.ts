// Many publications at once, and what a serving member does about lost blocks and a lack of room.
import assert from 'node:assert/strict'
import { readdirSync, rmSync, statSync } from 'node:fs'
import { test } from 'node:test'
import { refusal } from '../../../folders/private/readers.ts'
import { rawBlock } from '../../../interfaces/library/peers.ts'
import { bytesOf, clusterOf, eventually, MiB, settle } from '../../../twins/cluster.ts'
import { listAt, servedBy, serving, strangerAt } from './stranger.ts'

const add = async ({ peer }, content) => (await peer.add(Buffer.from(content))).cid
const storeOf = ({ peer }) => peer.rpc.deps.store
const jobProblems = async ({ peer }) => (await peer.status()).problems.filter(({ kind }) => kind === 'job')

test('many REFs are published in one call, whatever happens to some, and leave no rows behind', async () => {
  await using cluster = await clusterOf([{}, { ...serving, capacity: 0 }])
  const [anna, edge] = cluster
  const cids = await Promise.all(Array.from({ length: 120 }, (_, at) => add(anna, `page ${at}`)))
  const refs = ['no-such-name', ...cids, cids[0]]

  await assert.rejects(Array.fromAsync(anna.peer.publishAll(refs, { ifCids: cids })), refusal('REQUEST_INVALID'))
  const [changed] = await Array.fromAsync(anna.peer.publishAll([cids[0]], { ifCids: [cids[1]] }))
  assert.match(changed.error.message, /has changed/)
  await Array.fromAsync(anna.peer.publishAll(refs, { dryRun: true }))
  assert.deepEqual(await listAt(anna), [])

  const [failed, ...rest] = await Array.fromAsync(anna.peer.publishAll(refs))
  assert.deepEqual([failed.ref, failed.error.code, failed.published], ['no-such-name', 'REF_NOT_FOUND', undefined])
  assert.deepEqual(
    rest.map(({ published }) => [published.cid, published.servers]),
    refs.slice(1).map((cid) => [cid, [edge.id]]),
  )
  assert.equal((await listAt(anna)).length, cids.length)

  await Promise.all(cids.map((cid) => anna.peer.unpublish(cid)))
  const table = storeOf(edge).table('public-copies')
  await eventually('the table is empty', () => [...table.range({ limit: 1 })].length === 0)
  assert.deepEqual(storeOf(edge).pins.names('public/'), [])
})

test('a restart walks no DAG, and a lost block is fetched again', async (t) => {
  await using cluster = await clusterOf([{}, { ...serving, capacity: 0, provide: 'roots' }])
  const [anna, edge] = cluster
  const film = bytesOf(3 * MiB, 1)
  await anna.peer.publish(await add(anna, film))
  await servedBy(edge)

  // A new address replaces the server, as a restart does.
  const reads = t.mock.method(storeOf(edge), 'get')
  await edge.peer.config('public.announce', '/ip4/127.0.0.1/tcp/1')
  await eventually('it has moved', async () => (await listAt(anna))[0].addresses[0]?.includes('/tcp/1/'))
  assert.equal(reads.mock.callCount(), 0)

  const leaf = rawBlock(film.subarray(0, MiB)).cid
  const files = readdirSync(edge.at('home'), { recursive: true }).map((path) => edge.at('home', path))
  for (const path of files) if (statSync(path).size === MiB && path.includes('blocks')) rmSync(path)
  await assert.rejects(storeOf(edge).get(leaf))
  await eventually('it is back', () => storeOf(edge).has(leaf))
  assert.equal((await storeOf(edge).get(leaf)).bytes.length, MiB)
})

test('a member without room says so, and serves once it has room', async (t) => {
  await using cluster = await clusterOf([serving, { ...serving, capacity: 2 * MiB }])
  const [anna, edge] = cluster
  await settle(cluster)

  assert.equal((await anna.peer.publish(await add(anna, 'small'))).servers.length, 2)

  const large = await anna.peer.publish(await add(anna, bytesOf(3 * MiB, 1)))
  assert.deepEqual(large.servers, [anna.id])
  assert.match(large.note, /m1 has failed \(its capacity of 2.* has no room for another/)
  await eventually('it is a problem', async () => /has no room/.test((await jobProblems(edge))[0]?.message))

  const space = t.mock.method(storeOf(edge).disks, 'space', async () => ({ freeBytes: 0, totalBytes: 1e9 }))
  await edge.peer.config('capacity', '0')
  await eventually('the disk is named', async () => /the disk has .* free/.test((await jobProblems(edge))[0]?.message))

  space.mock.restore()
  assert.equal((await anna.peer.publish(large.cid)).servers.length, 2)
  await using stranger = await strangerAt(await servedBy(edge))
  assert.equal(await stranger.ask(large.cid), 4)
  await eventually('the problem has ended', async () => (await jobProblems(edge)).length === 0)
})

test('published content and replicas share one capacity, also after a collection', async () => {
  await using cluster = await clusterOf([{ copies: 1 }, { ...serving, capacity: 5 * MiB }])
  const [anna, edge] = cluster
  await settle(cluster)

  const { cid } = await anna.peer.add(bytesOf(3 * MiB, 1), { copies: 1 })
  assert.deepEqual((await anna.peer.publish(cid)).servers, [edge.id])
  await edge.peer.gc()

  await assert.rejects(anna.peer.add(bytesOf(3 * MiB, 2), { copies: 2, wait: 2 }), { code: 'COPIES_UNAVAILABLE' })
  assert.ok(storeOf(edge).usage().bytes < 5 * MiB)
})

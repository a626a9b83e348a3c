// Homes of release 0.7.0 with what that release added. Both releases run in this process, as libraries.
import assert from 'node:assert/strict'
import { mkdtemp, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import { after, before, describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { createPeer } from '../../src/index.ts'
import { lacksRelease, openRelease } from '../twins/last-release.ts'
import { eventually } from './old-cluster.ts'
import { writeTree } from './peers.ts'

const commit = 'ef3b1aac'
const loopback = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }

const closing = new AsyncDisposableStack()
let directory: string
let createOldPeer: typeof createPeer

const at = (name: string): string => join(directory, name)
const openOld = (name: string, settings = {}) => createOldPeer({ home: at(name), ...loopback, ...settings })
const openPresent = (name: string, settings = {}) => createPeer({ home: at(name), ...loopback, ...settings })

describe(`upgrading homes of ${commit}`, { skip: (await lacksRelease(commit)) ?? false }, () => {
  before(async () => {
    const { source } = closing.use(await openRelease(commit))
    createOldPeer = (await import(pathToFileURL(join(source, 'src/index.ts')).href)).createPeer

    directory = await mkdtemp(join(tmpdir(), 'potluck-seventh-'))
    closing.defer(() => rm(directory, { recursive: true, force: true }))
  })
  after(() => closing.disposeAsync())

  test('an IPNS key keeps its secret and its value, and goes on publishing', ipnsKey)
  test('a name keeps its content until it changes', namedContent)
  test('an open peer keeps its labels and names', openPeer)
  test('private pins need a confirmation, also if that release has saved the open network', savedOpen)
  test('links stay with their items', markedLinks)
  test('that release refuses a home once this one has run in it', refusal)
})

async function ipnsKey() {
  const settings = { 'public.listen': loopback.listen }
  const publishThrough = async (peer, content: string) => {
    const { cid } = await peer.publish((await peer.add(Buffer.from(content))).cid)
    await peer.names.publish(cid, { key: 'www' })
    return cid
  }

  await using earlier = await openOld('ipns', settings)
  await earlier.ipns.create('www')
  const first = await publishThrough(earlier, 'first')
  const [listed] = await Array.fromAsync(earlier.ipns.list())
  const secret = await buffer(earlier.ipns.export('www'))
  await earlier.close()

  await using peer = await openPresent('ipns', settings)
  await peer.gc()
  assert.partialDeepStrictEqual(await Array.fromAsync(peer.ipns.list()), [listed])
  assert.deepEqual(await buffer(peer.ipns.export('www')), secret)
  assert.equal(await text(peer.cat(first)), 'first')

  const second = await publishThrough(peer, 'second')
  const [changed] = await Array.fromAsync(peer.ipns.list())
  assert.deepEqual([changed.name, changed.value], [listed.name, `/ipfs/${second}`])
  assert.ok(changed.sequence > listed.sequence)
}

async function namedContent() {
  await using earlier = await openOld('named')
  const { version } = await earlier.dag.put({ step: 1 }, { name: 'state' })
  await earlier.close()

  await using peer = await openPresent('named')
  await peer.gc()
  assert.deepEqual(await peer.dag.get('state'), { step: 1 })

  const { cid } = await peer.dag.put({ step: 2 }, { name: 'state', ifVersion: version })
  const pinnedCids = async () => (await Array.fromAsync(peer.pinList())).map((pin) => pin.cid)
  await eventually('the earlier content is released', async () => assert.deepEqual(await pinnedCids(), [cid]))
}

async function openPeer() {
  const settings = { network: 'open', bootstrap: [] }

  await using earlier = await openOld('open', settings)
  const { cid } = await earlier.add(Buffer.from('welcome'), { label: 'greeting' })
  await earlier.names.set('home', cid)
  await earlier.close()

  await using peer = await openPresent('open', settings)
  await peer.gc()
  assert.partialDeepStrictEqual(await Array.fromAsync(peer.pinList()), [{ cid, label: 'greeting' }])
  for (const ref of ['greeting', 'home']) assert.equal(await text(peer.cat(ref)), 'welcome')
}

async function savedOpen() {
  await using earlier = await openOld('switching')
  await earlier.add(Buffer.from('salary'))
  await earlier.config('network', 'open')
  await earlier.close()

  await assert.rejects(openPresent('switching'), { code: 'CONFIRMATION_NEEDED' })
}

async function markedLinks() {
  const settings = { gateway: '127.0.0.1:0' }
  const names = ['kept', 'renamed-before', 'renamed-after', 'deleted']
  const move = (from: string, to: string) => rename(at(`docs/${from}`), at(`docs/${to}`))
  await writeTree(at('docs'), Object.fromEntries(names.map((name) => [name, name])))

  await using earlier = await openOld('links', settings)
  await earlier.folders.share(at('docs'))
  await earlier.folders.scan('docs')
  const paths = new Map<string, string>()
  for (const name of names) paths.set(name, new URL((await earlier.links.create(`docs/${name}`)).url).pathname)

  await move('renamed-before', 'a')
  await rm(at('docs/deleted'))
  await earlier.folders.scan('docs')
  await earlier.close()

  await using peer = await openPresent('links', settings)
  await move('renamed-after', 'b')
  await peer.folders.scan('docs')
  await writeTree(at('docs'), { 'renamed-before': 'another', 'renamed-after': 'yet another' })
  await peer.folders.scan('docs')

  const { gateway } = await peer.status()
  for (const [name, path] of paths) {
    const response = await fetch(gateway + path)
    assert.equal(response.ok ? await response.text() : response.status, name === 'deleted' ? 404 : name)
  }
}

async function refusal() {
  await (await openOld('refused')).close()
  await (await openPresent('refused')).close()

  await assert.rejects(openOld('refused'), { code: 'HOME_TOO_NEW' })
}

// An open peer serves the content of a link only through that link, unless it is also pinned.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { createPeer } from '../../../../src/index.ts'
import { partsOf } from '../../../../src/interfaces/library/open.ts'
import { rawBlock, storeOf } from '../../../interfaces/library/peers.ts'

const local = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false, network: 'open', gateway: '127.0.0.1:0' }
const componentsOf = (peer) => partsOf(peer).local.rpc.deps.needOnline().components

/** `sent` is a directory with the one-block files `secret` and `common`. */
async function started(t) {
  const top = await mkdtemp(join(tmpdir(), 'potluck-links-'))
  t.after(() => rm(top, { recursive: true, force: true }))

  const sent = join(top, 'sent')
  const contents = { secret: randomBytes(100), common: randomBytes(100) }
  await mkdir(sent)
  for (const [name, bytes] of Object.entries(contents)) await writeFile(join(sent, name), bytes)

  const open = (name) => createPeer({ ...local, home: join(top, name) })
  const [secret, common] = [rawBlock(contents.secret).cid, rawBlock(contents.common).cid]
  return { open, sent, secret, common }
}

async function statusesOf(peer, paths) {
  const { gateway } = await peer.status()
  return await Promise.all(paths.map(async (path) => (await fetch(`${gateway}/ipfs/${path}`)).status))
}

test('a stranger gets no block of a link, also after its end and a restart', async (t) => {
  const { open, sent, secret, common } = await started(t)
  await using owner = await open('owner')
  await using stranger = await open('stranger')
  await stranger.connect(owner.identity().addresses[0])
  await owner.add(join(sent, 'common'))
  const { url } = await owner.links.create(sent)
  const { cid: root } = await owner.add(sent, { onlyHash: true })

  const holders = async (cid) => (await Array.fromAsync(componentsOf(stranger).exchange.askConnected(cid))).length
  assert.deepEqual([await holders(CID.parse(root)), await holders(secret), await holders(common)], [0, 0, 1])
  assert.deepEqual(await statusesOf(owner, [root, secret, common]), [404, 404, 200])
  assert.equal((await fetch(`${url}/secret`)).status, 200)
  await assert.rejects(componentsOf(owner).announcer.provide(secret), { code: 'NOT_PROVIDED' })

  // The gateway would fetch a stranger's node, and follow its link.
  const pointer = await stranger.dag.put({ to: secret }, { pin: false })
  assert.deepEqual(await statusesOf(owner, [`${pointer.cid}/to`]), [404])

  await owner.links.remove(url)
  await owner.close()
  await using again = await open('owner')
  assert.ok(storeOf(again).has(secret))
  assert.deepEqual(await statusesOf(again, [secret, common]), [404, 200])
})

test('a block of a link is public for as long as any pin has it', async (t) => {
  const { open, sent, secret, common } = await started(t)
  await using owner = await open('owner')
  await owner.links.create(sent)

  const whole = await owner.add(sent)
  await owner.add(join(sent, 'common'))
  assert.deepEqual(await statusesOf(owner, [whole.cid, secret, common]), [200, 200, 200])

  await owner.pinRemove(whole.cid)
  assert.deepEqual(await statusesOf(owner, [whole.cid, secret, common]), [404, 404, 200])
})

test('the snapshot for a link that could not be made is withheld too', async (t) => {
  const { open, sent, secret } = await started(t)
  await using owner = await open('owner')

  await assert.rejects(owner.links.create(sent, { password: '' }), { code: 'REQUEST_INVALID' })
  assert.ok(storeOf(owner).has(secret))
  assert.deepEqual(await statusesOf(owner, [secret]), [404])
})

test('a link of an earlier release is withheld from the next start on', async (t) => {
  const { open, sent, secret } = await started(t)
  await using owner = await open('owner')
  await owner.links.create(sent)

  const table = storeOf(owner).table('link-blocks')
  await table.write(Array.from(table.range({}), ([key]) => ({ delete: key })))
  await owner.close()

  await using again = await open('owner')
  assert.deepEqual(await statusesOf(again, [secret]), [404])
})

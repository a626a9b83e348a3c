// Every control of every view is pressed, on each kind of peer. None may be refused because of the network or the role,
// throw, or leave the page waiting. POTLUCK_TEST_PRESSED=1 prints the controls.
import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Page } from 'playwright-core'
import { serveDevices } from '../../../src/interfaces/http/devices/serve.ts'
import { content } from '../../peer/devices/phone.ts'
import { noBrowser, open, phone, Viewer } from './browser.ts'
import { walk } from './every-control/walk.ts'

const options = { skip: noBrowser, timeout: 900_000 }

async function makeDirectory({ directory }: Viewer, name: string): Promise<string> {
  await mkdir(join(directory, name, 'inner'), { recursive: true })
  await writeFile(join(directory, name, 'note.txt'), `a note in ${name}`)
  await writeFile(join(directory, name, 'inner', 'deep.txt'), 'deep')
  return join(directory, name)
}

/** A pinned directory with a name, an IPNS key and an access key. Returns its CID. */
async function addContent(viewer: Viewer): Promise<string> {
  const { peer } = viewer
  const { cid } = await peer.add(await makeDirectory(viewer, 'site'))
  await peer.names.set('latest', cid)
  await peer.ipns.create('blog')
  await peer.keys.create('backup')
  return cid
}

/** A folder with an earlier version and a deleted file. */
async function addFolder(viewer: Viewer): Promise<void> {
  const { folders } = viewer.peer
  await folders.share(await makeDirectory(viewer, 'photos'))
  await folders.scan('photos')
  await folders.put('photos', 'note.txt', content('changed'))
  await folders.put('photos', 'old.txt', content('old'))
  await folders.delete('photos', 'old.txt')
  await folders.snapshot('photos', 'spring')
}

/** `least` guards against a walk that finds nothing. */
async function pressAll(
  viewer: Viewer,
  page: Page,
  { cid = '', least }: { cid?: string; least: number },
): Promise<void> {
  const settings = await viewer.peer.config()
  const directory = await makeDirectory(viewer, 'disk')
  const { pressed, vanished, faults } = await walk(page, {
    directory,
    samples: [
      ['CID', cid],
      // A letter that all names and labels contain.
      ['search|words', 'e'],
      ['copies', '2'],
    ],
  })
  if (process.env.POTLUCK_TEST_PRESSED) console.log([...pressed, 'vanished:', ...vanished].join('\n'))

  assert.deepEqual(faults, [])
  assert.deepEqual(await viewer.peer.config(), settings)
  assert.ok(pressed.length >= least, `only ${pressed.length} controls were pressed`)
}

test('an admin', options, async () => {
  await using viewer = await Viewer.open({ settings: { devices: '127.0.0.1:0' } })
  await using _nas = await viewer.neighbour('nas')
  await serveDevices(viewer.peer)
  await addFolder(viewer)
  const cid = await addContent(viewer)
  await viewer.peer.links.create(cid)

  await pressAll(viewer, (await viewer.look()).page, { cid, least: 150 })
})

test('an open peer', options, async () => {
  await using viewer = await Viewer.open({ settings: { network: 'open', bootstrap: [] } })
  const cid = await addContent(viewer)
  await viewer.peer.links.create(cid)

  await pressAll(viewer, (await viewer.look()).page, { cid, least: 50 })
})

test('a paired phone', options, async () => {
  await using viewer = await Viewer.open({ settings: { devices: '127.0.0.1:0' } })
  await serveDevices(viewer.peer)
  await addFolder(viewer)
  const { page } = await viewer.look({ ...phone, ignoreHTTPSErrors: true })
  await page.goto((await viewer.peer.ui({ pair: true })).url)
  await page.getByRole('link', { name: /photos/ }).waitFor()

  await pressAll(viewer, page, { least: 20 })
})

for (const role of ['member', 'storage', 'hub'] as const)
  test(`a machine that was invited as a ${role}`, options, async () => {
    const hub = role === 'hub' ? { hub: true, routing: '127.0.0.1:0' } : {}
    await using viewer = await Viewer.open({ settings: { devices: '127.0.0.1:0', ...hub } })
    await using admin = await open(viewer.directory, 'admin')
    await viewer.peer.join((await admin.invite(role === 'hub' ? { hub: true } : { role })).line)

    // A hub would search for the cluster's content until its timeout.
    const { cid } = await (role === 'hub' ? viewer.peer : admin).add(await makeDirectory(viewer, 'site'))
    if (role === 'member') await addFolder(viewer)

    await pressAll(viewer, (await viewer.look()).page, { cid, least: 40 })
  })

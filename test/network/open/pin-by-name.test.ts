// Pinning by somebody's IPNS name, between real open peers.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { until } from '../../twins/until.ts'
import { addText, homesFor, open } from './homes.ts'

const hubSettings = { ...open, hub: true, 'relay.peers': ['all'] }
/** It takes no connections, so the hub is the only DHT server. */
const behind = (hub) => ({ ...open, bootstrap: hub.identity().addresses, listen: ['/p2p-circuit'] })

test('a name outlives its author and its hub, on a peer that has pinned by it', async (t) => {
  const { start } = await homesFor(t)
  const hub = await start('hub', hubSettings)
  const author = await start('author', behind(hub))
  const cid = await addText(author, 'a data set')
  const { name } = await author.ipns.create('data')
  await author.names.publish(cid, { key: 'data' })

  const keeper = await start('keeper', behind(hub))
  await keeper.pinAdd(name)
  for (const peer of [author, keeper, hub]) await peer.close()

  const newHub = await start('new hub', hubSettings)
  await start('keeper', behind(newHub))
  const valueAtHub = async () => (await newHub.names.resolve(name).catch(() => undefined))?.value
  await until('the new hub has the record', async () => (await valueAtHub()) === `/ipfs/${cid}`)
})

test('the progress of an update ends at its total, although most of it was stored already', async (t) => {
  const { start } = await homesFor(t)
  const author = await start('author', open)
  const peer = await start('peer', { ...open, bootstrap: author.identity().addresses })
  const first = await author.addAll([{ path: 'old', content: randomBytes(3e6) }])
  await peer.pinAdd(first.cid)
  const second = await author.dir.edit(first.cid, [{ put: 'new', content: randomBytes(1e3) }])

  const reports = []
  await peer.pinAdd(second.cid, { onProgress: (report) => report.unit === 'bytes' && reports.push(report) })
  assert.ok(reports.at(-1).total > 3e6)
  assert.equal(reports.at(-1).done, reports.at(-1).total)
})

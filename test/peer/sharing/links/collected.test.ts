// The search for a folder's ignore rules compares its map with an earlier one, which may have been collected since.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partsOf } from '../../../../src/interfaces/library/open.ts'
import { chunks, temporary } from '../../../interfaces/library/peers.ts'
import { until } from '../../../twins/until.ts'

test('after a garbage collection, an upload to a link asks the network for nothing', async (t) => {
  await using library = await temporary({ gateway: '127.0.0.1:0' })
  const { folders, links, rpc } = partsOf(library).local
  await folders.create('party')
  const { url } = await links.create('party', { upload: true })
  const upload = (name) =>
    links.receive(links.find(url.split('/').at(-1)), { name, content: chunks(Buffer.from(name)) }, {})

  // A state that replication has taken up stays stored, so try until one was replaced before that.
  let count = 0
  let earlierMap: unknown
  await until('an earlier map is collected', async () => {
    await upload(`${count++}`)
    earlierMap = rpc.deps.needOnline().folders.get('party').state.state.top.names
    await upload(`${count++}`)
    await library.gc()
    return !rpc.deps.store.has(earlierMap)
  })

  const sessions = t.mock.method(rpc.deps.needOnline().components.exchange, 'session')
  await upload('last')
  const askedFor = sessions.mock.calls.map(({ arguments: [root] }) => `${root}`)
  assert.ok(!askedFor.includes(`${earlierMap}`))
})

// Tries every way out (ways.ts) that serves strangers, with content that contains a denied file.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { invited } from '../../../interfaces/library/peers.ts'
import { statusAt } from '../../public/deny/site.ts'
import { fetchTo } from '../tickets/guest.ts'
import { openOwner } from './owner.ts'
import { ways } from './ways.ts'

const { owner, at, write } = await openOwner({ 'public.gateway': '127.0.0.1:0' })
const asBrowser = { headers: { accept: 'text/html' } }

write({ 'club/bad.txt': 'taken down', 'club/clean/good.txt': 'stays', 'diary/day.txt': 'private' })
await owner.folders.share(at('club'), { yes: true })
await owner.folders.scan('club')
await owner.deny.add('club/bad.txt')

/** By the kind of a way. The others give content to members, or are an upload by the user. */
const checks = {
  async browser({ options }) {
    await using hub = options.web && (await invited(owner, { hub: true }, { hub: true, 'hub.links': true }))
    if (hub) await owner.connect(hub.identity().addresses[0])
    const { url } = await owner.links.create('club', options)
    const statusOf = (path, request) => statusAt(`${url.replace(/\/$/, '')}/${path}`, request)

    for (const path of ['', '?download', 'bad.txt', 'bad.txt?raw', 'bad.txt?size=small'])
      assert.equal(await statusOf(path), 410, path)
    assert.equal(await statusOf('bad.txt', asBrowser), 410)
    assert.deepEqual([await statusOf('', asBrowser), await statusOf('clean/')], [200, 200])
  },

  async ticket({ options }) {
    const ticketFor = async (ref) => (await owner.links.create(ref, options)).ticket
    await assert.rejects(fetchTo(at('by-ticket'), await ticketFor('club')), /taken down/)
    await fetchTo(at('by-ticket'), await ticketFor('club/clean'))
  },

  async send({ followsOther }) {
    const sending = followsOther ? owner.send(at('club/clean'), { also: [at('club/bad.txt')] }) : owner.send(at('club'))
    for await (const { ticket } of sending) return await assert.rejects(fetchTo(at('sent'), ticket), /taken down/)
    assert.fail('there is no ticket')
  },

  async public({ options, takesMany }) {
    const published = takesMany
      ? (await Array.fromAsync(owner.publishAll(['club'])))[0].published
      : await owner.publish('club', options)
    const statusOf = (path) => statusAt(`${published.gateways[0]}/ipfs/${published.cid}${path}`)

    assert.deepEqual(await Promise.all(['/bad.txt', '?format=zip', '/clean/good.txt'].map(statusOf)), [410, 410, 200])
  },
}

for (const way of ways.filter(({ kind }) => kind !== 'members' && kind !== 'upload'))
  test(`${[way.route, ...way.flags].join(' ')}${way.followsOther ? ' of several paths' : ''} does not give a denied file`, () =>
    checks[way.kind](way))

test('the gateway on this machine refuses it too', async () => {
  const { gateway } = await owner.status()
  assert.equal(await statusAt(`${gateway}/ipfs/${(await owner.stat('club/bad.txt')).cid}`), 410)
})

test("no rule reveals a private folder's CID", async () => {
  await owner.folders.share(at('diary'), { private: true, yes: true })
  await owner.folders.scan('diary')

  for (const ref of ['diary/day.txt', (await owner.stat('diary/day.txt')).cid])
    await assert.rejects(owner.deny.add(ref), /private folder/)
})

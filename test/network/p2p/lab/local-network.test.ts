// In the laboratory: peers on one network that know no address of each other, and have only multicast DNS to find one.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { configKeys } from '../../../../src/peer/home/config.ts'
import { Cast } from './cast.ts'
import { Lab, labMissing } from './lab.ts'
import { eventually } from './matrix.ts'

const missing = await labMissing()
const skip = missing === undefined ? false : `no laboratory: ${missing}`
const defaults = { mdns: true, upnp: false, listen: [...configKeys.listen.fallback] }

async function wayBetween(from, to) {
  const find = async () => (await from.ask('peers')).find(({ peerId }) => peerId === to.peerId)
  await eventually('they have found each other', async () => (await find()) !== undefined)
  return (await find()).addresses.join()
}

test('a running peer is found under its new secret, at the address that `announce` does not name', {
  skip,
}, async () => {
  await using lab = await Lab.open()
  await using cast = await Cast.open()
  const nas = await cast.start(await lab.home('open'), { ...defaults, announce: ['/ip4/203.0.113.250/tcp/4101'] })
  await nas.ask('rotate')
  const laptop = await cast.start(await lab.home('open'), { ...defaults, listen: [] })
  assert.match(await wayBetween(laptop, nas), new RegExp(`^/ip4/${nas.place.address}/tcp/4101`))
})

test('peers with the default settings find each other in a network without IPv4', { skip }, async () => {
  await using lab = await Lab.open()
  await using cast = await Cast.open()
  const places = [await lab.home('open'), await lab.home('open')]
  for (const [at, place] of places.entries()) await place.renumber(`fd00:40::${at + 1}/64`)
  const nas = await cast.start(places[0], defaults)
  const laptop = await cast.start(places[1], defaults)
  assert.match(await wayBetween(laptop, nas), /^\/ip6\/fd00:40::1\/tcp\//)
})

test('each network is asked once, containers are skipped, and answers come at most once a second', { skip }, () => {
  const program = [process.execPath, `${import.meta.dirname}/many-links.ts`]
  assert.deepEqual(JSON.parse(execFileSync('unshare', ['--net', '--mount', ...program], { encoding: 'utf8' })), {
    status: 'searching on lan1 (10.0.1.2); lan2 (10.0.2.2)',
    round: ['query 10.0.1.2', 'query 10.0.2.2'],
    answers: ['response 10.0.2.2'],
    later: ['response 10.0.2.2'],
  })
})

// In the NAT lab, two peers that cannot punch a hole transfer through one of two relays, and that relay dies. Either
// its process ends, which closes its sockets, or its whole machine goes silent.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type Actor, Cast } from './cast.ts'
import { Lab, labMissing } from './lab.ts'
import { eventually, hiddenPeers, meet, wayTo } from './matrix.ts'

const missing = await labMissing()
const skip = missing === undefined ? false : `no laboratory of NATs: ${missing}`
const sizeBytes = 12 * 1024 * 1024

const deaths = {
  'its own is killed': (relay: Actor) => relay.kill(),
  'the machine of its own loses power': (relay: Actor) => relay.place.cut(),
}

for (const [what, die] of Object.entries(deaths))
  test(`a transfer continues through another relay when ${what}`, { skip }, (t) => survives(t, die))

async function survives(t: TestContext, die: (relay: Actor) => Promise<void>): Promise<void> {
  await using lab = await Lab.open()
  await using cast = await Cast.open()
  const first = await cast.start(await lab.home('open'))
  const second = await cast.start(await lab.home('open'), { bootstrap: [first.address] })
  const relays = [first, second]
  const [from, to] = (await hiddenPeers(lab, cast, ['symmetric', 'port'], relays)) as [Actor, Actor]
  // Slow enough that a relay can die in the middle, however long a busy machine takes to stop it.
  await from.place.slow(4)
  await eventually('it can be reached through both relays', async () => {
    const addresses = await from.ask('addresses')
    return relays.every(({ peerId }) => addresses.some((address) => address.includes(`${peerId}/p2p-circuit`)))
  })
  await meet(to, from)
  const cid = await from.ask('add', 1, sizeBytes)
  const coming = to.ask('cat', cid)
  await eventually('some has come', async () => (await to.ask('progress')) > sizeBytes / 8)
  const ways = (await to.ask('peers')).filter(({ peerId }) => peerId === from.peerId)
  const relay = relays.find(({ peerId }) => ways.some(({ addresses }) => addresses.join().includes(peerId)))!
  await die(relay)
  const diedMs = performance.now()
  const got = await to.ask('progress')
  assert.ok(got < sizeBytes - 2 * 1024 * 1024, 'the relay died too late')
  await from.place.slow(32)
  await eventually('more comes', async () => (await to.ask('progress')) > got + 2 * 1024 * 1024)
  t.diagnostic(`more came ${Math.round(performance.now() - diedMs)} ms later`)
  assert.equal((await coming).sizeBytes, sizeBytes)
  assert.equal(await wayTo(to, from), 'relayed')
}

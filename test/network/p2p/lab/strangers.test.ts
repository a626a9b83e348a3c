// The open network in the NAT lab: peers check each other's reachability, announce no unreachable address, and stay
// connected during the check.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cast } from './cast.ts'
import { Lab, labMissing } from './lab.ts'
import { eventually } from './matrix.ts'

const missing = await labMissing()
const skip = missing === undefined ? false : `no laboratory of NATs: ${missing}`

test("strangers check each other's reachability without disconnecting", { skip }, async () => {
  await using lab = await Lab.open()
  await using cast = await Cast.open()
  const open = { network: 'open' } as const
  const first = await cast.start(await lab.home('open'), { ...open, bootstrap: [] })
  const second = await cast.start(await lab.home('open'), { ...open, bootstrap: [first.address] })
  const hidden = await cast.start(await lab.home('firewall'), { ...open, bootstrap: [first.address, second.address] })
  const kindOf = async ({ ask }: typeof first) => (await ask('status')).reachability?.kind
  for (const peer of [first, second])
    await eventually('who can be dialed knows it', async () => (await kindOf(peer)) === 'direct')
  await eventually('who cannot has a relay', async () => (await kindOf(hidden)) === 'relayed')
  const far = (await hidden.ask('addresses')).filter((address) => !address.startsWith('/ip4/127.'))
  assert.ok(far.length > 0 && far.every((address) => address.includes('/p2p-circuit')), far.join())
  assert.ok((await first.ask('addresses')).includes(first.address))
  for (const peer of [first, second]) assert.equal((await peer.ask('peers')).length, 2)
})

// An invite that names the zone of the machine that joins.
import assert from 'node:assert/strict'
import test from 'node:test'
import { decodeInvite, encodeRoleInvite } from '../../../../src/network/p2p/secrets/invite.ts'
import { Cluster, eventually, memberAt } from '../../../twins/cluster.ts'

test('a plain invite and a role invite set the zone at once and for the next start', async () => {
  await using cluster = new Cluster()
  const nas = await cluster.start('nas')
  for (const [name, terms] of [
    ['office', {}],
    ['friend', { role: 'storage' }],
  ]) {
    const machine = await cluster.invite(nas, name, { ...terms, zone: `the ${name}` })
    await eventually('its zone is known', async () => (await memberAt(nas, machine.id)).zone === `the ${name}`)
    await machine.stop()
    await machine.start()
    assert.equal((await memberAt(machine, machine.id)).zone, `the ${name}`)
  }
})

test('a bad zone is refused on both sides, and an invite without one changes none', async () => {
  await using cluster = new Cluster()
  const [nas, laptop] = [await cluster.start('nas'), await cluster.start('laptop')]
  for (const zone of ['', 'a\nb', 'x'.repeat(500)])
    await assert.rejects(nas.peer.invite({ zone }), { code: 'CONFIG_INVALID' })
  await assert.rejects(nas.peer.invite({ zone: 'cabin', hub: true }), { code: 'REQUEST_INVALID' })
  const { line } = await nas.peer.invite()
  await laptop.peer.config('zone', 'attic')
  await assert.rejects(laptop.peer.join(encodeRoleInvite({ ...decodeInvite(line), zone: '\u001b[2J' })), {
    code: 'CONFIG_INVALID',
  })
  assert.equal((await laptop.peer.join(line)).zone, undefined)
  assert.equal((await memberAt(laptop, laptop.id)).zone, 'attic')
})

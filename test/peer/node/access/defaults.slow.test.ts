// What `invite` and `forget` do without options, in a new cluster and in one from before roles.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import test from 'node:test'
import { Cluster, clusterOf, eventually, meet, memberAt, secretsAt, sees, settle } from '../../../twins/cluster.ts'
import { reservedPort } from '../../../twins/ports.ts'

const dayMs = 86_400_000
const refused = (message) => ({ code: 'INVITE_REFUSED', message })
const awaitedBy = async ({ peer }) => ((await peer.status()).notChangedOver ?? []).toSorted()

function passDays(t, days) {
  const { now } = Date
  t.mock.method(Date, 'now', () => now() + days * dayMs)
}

/** Machines with fixed addresses that share a secret and use no roles. `line` contains that secret. */
async function withoutRoles(names, { keepsExpect = false } = {}) {
  const settings = []
  for (const name of names) settings.push({ name, listen: [`/ip4/127.0.0.1/tcp/${await reservedPort()}`] })
  const cluster = await clusterOf([{ ...settings[0], 'cluster.expect': 1 }, ...settings.slice(1)])
  const { line } = await cluster[0].peer.invite()
  if (keepsExpect) return Object.assign(cluster, { line })

  await cluster[0].stop()
  cluster[0].settings = { ...settings[0], 'cluster.expect': 0 }
  await cluster[0].start()
  await settle(cluster)
  return Object.assign(cluster, { line })
}

async function isTurnedAway(cluster, line) {
  const stranger = await cluster.start(`stranger ${cluster.length}`)
  await assert.rejects(stranger.peer.join(line), { code: 'JOIN_UNREACHED' })
  await stranger.stop()
}

test('an invite makes admins for two days, and one with `never` lasts', async (t) => {
  await using cluster = new Cluster()
  const desk = await cluster.start('desk')
  const usual = await desk.peer.invite()
  const lasting = await desk.peer.invite({ expiresMs: 'never' })
  assert.match(usual.line, /^potluck2-/)
  assert.equal(Math.round((Date.parse(usual.expires) - Date.now()) / dayMs), 2)
  assert.equal(lasting.expires, undefined)
  assert.ok((await desk.peer.invite({ friend: 'cabin' })).expires)

  for (const name of ['laptop', 'nas']) {
    const machine = await cluster.start(name)
    await machine.peer.join(usual.line)
    assert.equal((await memberAt(desk, machine.id)).role, 'admin')
  }

  passDays(t, 2.01)
  const late = await cluster.start('late')
  await assert.rejects(late.peer.join(usual.line), refused(/expired/))
  await late.peer.join(lasting.line)
})

test('a join raises one alert, also across a restart, and is no problem', async () => {
  const alerts = []
  await using server = createServer(async (request, response) => {
    alerts.push(await json(request))
    response.end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = { 'alerts.url': `http://127.0.0.1:${server.address().port}/` }
  const titles = () => alerts.map(({ from, kind, title }) => `${from}: ${kind}: ${title.split(',')[0]}`)

  await using cluster = new Cluster()
  const desk = await cluster.start('desk')
  const nas = await cluster.invite(desk, 'nas', {}, url)
  await cluster.invite(desk, 'laptop')
  await eventually('the join is reported', () => alerts.length > 0)
  await settle(cluster)
  assert.partialDeepStrictEqual(await nas.peer.status(), { problems: [], troubles: [] })
  assert.deepEqual((await nas.peer.status()).problems, [])

  await nas.stop()
  await cluster.invite(desk, 'tablet')
  await nas.start()
  await eventually('the join that it missed is reported', () => alerts.length > 1)
  assert.deepEqual(titles(), [
    'nas: joined: laptop has joined the cluster',
    'nas: joined: tablet has joined the cluster',
  ])
})

test('a forgotten machine needs a new invite, and `forget` lists what it knew', async () => {
  await using cluster = await clusterOf([{ name: 'desk' }, { name: 'nas' }])
  const [desk, nas] = cluster
  const usual = await desk.peer.invite()
  const lasting = await nas.peer.invite({ expiresMs: 'never' })
  const unused = await nas.peer.invite({ expiresMs: 'never', role: 'member' })
  const laptop = await cluster.start('laptop')
  for (const { line } of [usual, lasting]) await laptop.peer.join(line)
  await desk.peer.keys.create('tv')
  await desk.peer.ipns.create('www')
  await laptop.peer.keys.create('own')
  await settle(cluster)
  await laptop.stop()

  const { knew, rotated } = await desk.peer.forget(laptop.id)
  assert.equal(rotated, undefined)
  assert.deepEqual([knew.keys, knew.ipnsKeys], [['tv'], ['www']])
  assert.deepEqual(
    knew.invites.map(({ issuer, role }) => [issuer, role]),
    [[nas.id, 'admin']],
  )

  await laptop.start()
  await eventually('it knows', async () => /forgotten/.test((await laptop.peer.status()).membership))
  await assert.rejects(laptop.peer.invite(), { code: 'NO_MEMBER' })
  for (const { line } of [usual, lasting, unused]) await assert.rejects(laptop.peer.join(line), refused(/forgotten/))

  const other = await cluster.start('other')
  await assert.rejects(other.peer.join(usual.line), refused(/forgotten/))
  await other.peer.join(lasting.line)
  await laptop.peer.join((await desk.peer.invite()).line)
  await sees(desk, 4)
})

test('`forget` changes a cluster over, and shuts out nobody but that machine and those it invites', async (t) => {
  await using cluster = await withoutRoles(['desk', 'laptop', 'stolen'])
  const [desk, laptop, stolen] = cluster
  await Promise.all([laptop.stop(), stolen.stop()])

  assert.equal((await desk.peer.forget(stolen.id)).rotated.changedOver, true)
  assert.deepEqual(await awaitedBy(desk), [laptop.id])
  assert.match((await desk.peer.status()).notices.join(), /laptop/)
  await isTurnedAway(cluster, cluster.line)

  await desk.stop()
  await stolen.start()
  const thief = await cluster.invite(stolen, 'thief')
  passDays(t, 60)
  await Promise.all([desk.start(), laptop.start()])

  await eventually('the laptop has changed over', async () => (await awaitedBy(desk)).length === 0)
  await meet(desk, laptop)
  for (const machine of [desk, laptop]) {
    const others = async () => [await memberAt(machine, stolen.id), await memberAt(machine, thief.id)]
    await eventually('both are out', async () => (await others()).every((member) => member === undefined))
  }
})

test('a member returns after an exclusion, to a cluster in which no machine that it knew is left', async (t) => {
  await using cluster = await withoutRoles(['desk', 'laptop'])
  const [desk, laptop] = cluster
  await laptop.stop()

  const successor = await cluster.invite(desk, 'successor')
  await eventually('it knows the laptop', async () => (await memberAt(successor, laptop.id))?.addresses.length > 0)
  await desk.stop()
  await successor.peer.rotate({ exclude: [desk.id] })
  await successor.stop()

  passDays(t, 60)
  await laptop.start()
  await successor.start()
  await eventually('the old secret has ended', async () => {
    const { previous } = await secretsAt(successor)
    return previous.every(({ awaited }) => awaited === undefined)
  })
  assert.deepEqual((await secretsAt(laptop)).current, (await secretsAt(successor)).current)
})

test('two admins that change over while apart end with one secret, and keep whom they invited', async (t) => {
  await using cluster = await withoutRoles(['desk', 'laptop'])
  const [desk, laptop] = cluster
  const fixed = async () => ({ listen: [`/ip4/127.0.0.1/tcp/${await reservedPort()}`] })
  await laptop.stop()
  const nas = await cluster.invite(desk, 'nas', { role: 'member' }, await fixed())
  await Promise.all([desk.stop(), nas.stop()])
  await laptop.start()
  const tablet = await cluster.invite(laptop, 'tablet', { role: 'member' }, await fixed())
  await Promise.all([laptop.stop(), tablet.stop()])

  passDays(t, 60)
  const shareSecret = async (machines) => {
    const all = await Promise.all(machines.map(secretsAt))
    return new Set(all.map(({ current }) => current.bytes.join())).size === 1
  }
  await Promise.all([desk.start(), laptop.start()])
  await eventually('the admins agree', () => shareSecret([desk, laptop]))
  await Promise.all([nas.start(), tablet.start()])
  await eventually('all agree', () => shareSecret(cluster))
  await sees(desk, 4)
})

test('with `cluster.expect`, roles stay off and the secret still admits, until an invite has terms', async () => {
  await using cluster = await withoutRoles(['m1', 'm2', 'm3'], { keepsExpect: true })
  const [first, , lost] = cluster
  await lost.stop()

  assert.partialDeepStrictEqual(await first.peer.forget(lost.id), { secretAdmits: true })
  const invited = await first.peer.invite({ expiresMs: 'never' })
  assert.deepEqual([invited.secretAdmits, invited.role], [true, undefined])
  await (await cluster.start('m4')).peer.join(cluster.line)
  assert.equal((await memberAt(first, first.id)).role, undefined)

  assert.equal((await first.peer.invite({ once: true })).rotated.changedOver, true)
  assert.ok((await first.peer.invite()).expires)
})

// Two home networks in the NAT lab. The rendezvous DHT runs inside the lab's isolated internet. The machines of one
// home network share a namespace and use different ports.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { isRendezvous } from '../../../../src/core/rendezvous.ts'
import { bytesOf, digest, eventually, MiB } from '../../../twins/cluster.ts'
import { deadlineMs } from '../../../twins/until.ts'
import { type Actor, Cast } from './cast.ts'
import { Lab, labMissing, type Place } from './lab.ts'

const missing = await labMissing()
const skip = missing === undefined ? false : `no laboratory of NATs: ${missing}`

async function startDht(lab: Lab): Promise<string> {
  const place = await lab.home('open')
  const child = place.run([join(import.meta.dirname, '../../../twins/rendezvous-nodes.ts'), place.address])
  return String(await once(child.stdout!, 'data')).trim()
}

function machine(cast: Cast, place: Place, name: string, port = 4101): Promise<Actor> {
  return cast.start(place, { name, zone: 'home', upnp: false, listen: [`/ip4/0.0.0.0/tcp/${port}`] }, { isAlone: true })
}

async function doctorSays(actor: Actor, pattern: RegExp): Promise<void> {
  let checks = []
  await eventually(`doctor says ${pattern}`, async () => {
    checks = await actor.ask('call', 'doctor')
    return checks.some(({ ok, message }) => !ok && pattern.test(message))
  }).catch((error) => assert.fail(`${error.message}: ${JSON.stringify(checks)}`))
}

test('with no forwarded port, a kit alone restores a folder from another home after the first is destroyed', {
  skip,
}, async () => {
  await using cast = await Cast.open()
  await using lab = await Lab.open()
  const [nodes, home, cabin] = [await startDht(lab), await lab.home('port'), await lab.home('double')]
  const [laptop, desk, nas, friend] = await Promise.all([
    ...['laptop', 'desk', 'nas'].map((name, at) => machine(cast, home, name, 4101 + at)),
    machine(cast, cabin, 'friend'),
  ])
  const first = await laptop.ask('call', 'invite')
  assert.match(first.disclosure, /IP address/, 'the rendezvous is offered')
  for (const one of [desk, nas]) await one.ask('call', 'join', first.line)
  for (const one of [laptop, desk, nas]) await one.ask('call', 'config', 'rendezvous', nodes)
  const { line } = await laptop.ask('call', 'invite', { role: 'storage', zone: 'cabin', once: true })
  assert.equal((await friend.ask('call', 'join', line)).rendezvous, nodes)

  mkdirSync(cast.at('diary'), { recursive: true })
  writeFileSync(cast.at('diary/film'), bytesOf(3 * MiB, 1))
  writeFileSync(cast.at('diary/monday.txt'), 'rain')
  await laptop.ask('call', 'folders.share', cast.at('diary'), { private: true })
  const settle = () => laptop.ask('call', 'wait', { folder: 'diary', timeoutMs: deadlineMs })
  await settle()
  const { key, localOnly } = await laptop.ask('call', 'kits.create')
  assert.equal(localOnly, false)
  writeFileSync(cast.at('diary/monday.txt'), 'rain, then sun')
  await settle()

  for (const one of [laptop, desk, nas]) await one.kill()
  rmSync(cast.at('diary'), { recursive: true })
  const fresh = await machine(cast, await lab.home('port'), 'fresh')
  await fresh.ask('call', 'kits.restore', key, cast.at('back'))
  assert.equal(digest(readFileSync(cast.at('back/diary/film'))), digest(bytesOf(3 * MiB, 1)))
  assert.equal(readFileSync(cast.at('back/diary/monday.txt'), 'utf8'), 'rain, then sun')
  const versions = await fresh.ask('call', 'folders.versions', 'diary', 'monday.txt')
  const texts = await Promise.all(versions.map(({ cid }) => fresh.ask('cat', cid)))
  assert.deepEqual(
    texts.map(({ sha256 }) => sha256),
    ['rain, then sun', 'rain'].map(digest),
  )
})

test('a ticket works through a forwarded port, and doctor names what the rendezvous cannot cross', {
  skip,
}, async () => {
  await using cast = await Cast.open()
  await using lab = await Lab.open()
  const [nodes, home, cabin] = [await startDht(lab), await lab.home('symmetric'), await lab.home('symmetric')]
  const [laptop, nas, friend] = await Promise.all([
    machine(cast, home, 'laptop', 4102),
    machine(cast, home, 'nas'),
    machine(cast, cabin, 'friend'),
  ])
  await nas.ask('call', 'join', (await laptop.ask('call', 'invite')).line)
  await nas.ask('call', 'config', 'announce', `/ip4/${await lab.forward(home, 4101)}/tcp/4101`)
  await eventually('an invite works elsewhere', async () => !(await laptop.ask('call', 'invite')).note)
  const joined = await friend.ask('call', 'join', (await laptop.ask('call', 'invite', { role: 'storage' })).line)
  assert.deepEqual([joined.connected, joined.rendezvous], [true, undefined])

  for (const one of [laptop, friend]) await one.ask('call', 'config', 'rendezvous', nodes)
  await eventually("the friend knows the laptop's rendezvous", async () =>
    (await friend.ask('call', 'members')).some(
      ({ peerId, addresses }) => peerId === laptop.peerId && addresses.some(isRendezvous),
    ),
  )
  await nas.kill()
  await doctorSays(friend, new RegExp(`and ${laptop.peerId} both seem to be behind symmetric NATs`))
  await cabin.blockUdp()
  await friend.ask('call', 'config', 'rendezvous', nodes.split(',')[0])
  await doctorSays(friend, /blocks UDP/)
})

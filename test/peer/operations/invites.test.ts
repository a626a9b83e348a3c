// Joining with an invite for a member or a hub, and the advice and errors when creating one.
import assert from 'node:assert/strict'
import { mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { deriveKeys } from '../../../src/network/p2p/secrets/keys.ts'
import { decodeSecrets } from '../../../src/network/p2p/secrets/secrets.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { placesOfInvite } from '../../../src/peer/operations/invite-advice.ts'
import { invitation } from '../../../src/peer/operations/invited.ts'
import { openPeer } from '../../../src/peer/operations/open.ts'
import { until } from '../../twins/until.ts'

const directory = await mkdtemp(join(tmpdir(), 'potluck-invites-'))
after(() => rm(directory, { recursive: true, force: true }))

const flags = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
const open = (name: string, online = true) =>
  openPeer({ home: new Home(join(directory, name)), online, doing: 'start', flags })

test('a hub joins with a hub invite, stores only the network key, and can only invite hubs', async () => {
  await using member = await open('member')
  const { line } = await member.invite({ hub: true })
  {
    await using joining = await open('hub', false)
    assert.equal((await joining.join(line)).connected, false)
  }
  const path = join(directory, 'hub', 'cluster.key')
  const { current } = decodeSecrets(Buffer.from((await readFile(path, 'utf8')).trim(), 'base64url'))
  // A later invite does not replace the key that the hub has been given.
  await member.invite()
  const secret = decodeSecrets(await new Home(join(directory, 'member')).readSecret('cluster.key')).current.bytes
  assert.deepEqual([current.kind, Buffer.from(current.bytes)], ['hub', Buffer.from(deriveKeys(secret).networkKey)])
  assert.equal((await stat(path)).mode & 0o777, 0o600)
  await using hub = await open('hub')
  await until('it is connected', async () => {
    const { connections } = (await hub.status()) as { connections: number }
    return connections === 1
  })
  await assert.rejects(hub.invite(), { code: 'NOT_A_MEMBER' })
  assert.equal((await hub.invite({ hub: true })).line.split('-')[0], 'potluckhub1')
})

test('a damaged key is reported and not overwritten, and joining with an invite repairs it', async () => {
  const home = join(directory, 'damaged')
  await (await open('damaged'))[Symbol.asyncDispose]()
  await writeFile(join(home, 'cluster.key'), 'AAAA\n')
  await assert.rejects(open('damaged'), { code: 'SECRET_INVALID', message: /cluster\.key/ })
  assert.equal(await readFile(join(home, 'cluster.key'), 'utf8'), 'AAAA\n')
  await using member = await open('member')
  const { line } = await member.invite()
  {
    await using joining = await open('damaged', false)
    await joining.join(line)
  }
  assert.equal(await readFile(join(home, 'cluster.key.previous'), 'utf8'), 'AAAA\n')
  await using joined = await open('damaged')
  assert.equal((await joined.invite()).line.split('-')[0], 'potluck2')
})

test('an invite comes with advice if it does not work from everywhere', () => {
  const [home, public4] = ['/ip4/192.168.1.7/tcp/4111', '/ip4/203.0.113.7/tcp/4101']
  assert.match(placesOfInvite(['/ip4/127.0.0.1/tcp/4101'])!, /^the invite works only on this machine/)
  assert.match(placesOfInvite(['/ip4/127.0.0.1/tcp/4111', home])!, /only in your local network.* forward TCP port 4111/)
  assert.match(placesOfInvite([home], { hub: true })!, /connect to it from here/)
  const relay = `${public4}/p2p/12D3KooWJxmuJSf8AivLKzfaRPqnURaouUsU3FZwJAhadiZTUVSP/p2p-circuit`
  for (const open of [public4, '/dns4/home.example/tcp/4101', relay])
    assert.equal(placesOfInvite([home, open]), undefined, open)
})

test('a forgotten machine cannot create invites', async () => {
  const members = { standing: 'forgotten', status: () => 'this peer was forgotten by ben' }
  const online = { host: { secrets: () => ({}) }, components: { members } }
  await assert.rejects(invitation(online as never, {}, undefined as never), /forgotten by ben/)
})

// Joining and leaving a cluster: a crash or a failure at any step leaves the old state or the new one, and concurrent
// changes run one at a time.
import assert from 'node:assert/strict'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Table } from '../../../src/core/ports.ts'
import { encodeInvite } from '../../../src/network/p2p/secrets/invite.ts'
import { type Change, changeHome, finishChange, inverseChange } from '../../../src/peer/home/change.ts'
import { Home, type HomeFile } from '../../../src/peer/home/home.ts'
import { planLeave } from '../../../src/peer/node/join.ts'
import { openPeer } from '../../../src/peer/operations/open.ts'
import { MemoryTable } from '../../twins/table.ts'
import { until } from '../../twins/until.ts'

const directory = await mkdtemp(join(tmpdir(), 'potluck-belonging-'))
after(() => rm(directory, { recursive: true, force: true }))

const flags = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
const homeOf = (name: string) => new Home(join(directory, name))
const open = (home: Home) => openPeer({ home, online: true, doing: 'start', flags })
/** Its invites contain the secret, so a join asks nobody before it changes the home directory. */
const openServer = (home: Home) =>
  openPeer({ home, online: true, doing: 'start', flags: { ...flags, 'cluster.expect': 1 } })
const base64 = (text: string) => Buffer.from(text).toString('base64')

const old: Change = {
  files: { 'config.json': 'old', 'cluster.key': 'old', 'identity.key': 'old' },
  tables: { members: [['a', base64('old')]], records: [['a', base64('old')]] },
}
const next: Change = {
  files: { 'config.json': 'next', 'cluster.key': 'next', 'identity.key': null },
  tables: { members: [['b', base64('next')]], records: [] },
}

/** A home whose process dies at one of its steps: from then on nothing is written any more. */
class MortalHome extends Home {
  steps = Number.POSITIVE_INFINITY

  step<T>(work: () => Promise<T>): Promise<T> {
    return this.steps-- > 0 ? work() : Promise.reject(new Error('killed'))
  }

  override replace(name: HomeFile, text: string | null): Promise<void> {
    return this.step(() => super.replace(name, text))
  }

  override writeChange(text: string): Promise<void> {
    return this.step(() => super.writeChange(text))
  }

  override removeChange(): Promise<void> {
    return this.step(() => super.removeChange())
  }
}

test('after a crash during a change, a home directory opens in the old state or the new one', async () => {
  const seen = new Set<string>()
  for (let steps = 0; !seen.has('whole'); steps++) {
    const home = new MortalHome(join(directory, `killed ${steps}`))
    await home.make()
    const tables = new Map<string, Table>()
    for (const name of ['members', 'records']) {
      const table = new MemoryTable()
      const write = table.write.bind(table)
      table.write = (operations) => home.step(() => write(operations))
      tables.set(name, table)
    }
    const deps = { home, store: { table: (name: string) => tables.get(name)! } }
    await changeHome(deps, old)
    home.steps = steps
    await changeHome(deps, next).then(
      () => seen.add('whole'),
      () => {},
    )
    home.steps = Number.POSITIVE_INFINITY
    await finishChange(deps)
    const now = await inverseChange(deps, old)
    const state = now.files['config.json']!
    seen.add(state)
    assert.deepEqual(now, state === 'old' ? old : next, `killed after ${steps} steps`)
  }
  assert.deepEqual(seen, new Set(['old', 'next', 'whole']))
})

test('a peer that leaves deletes all its cluster state', async () => {
  const { files, tables } = await planLeave(homeOf('leaver'))
  assert.equal(files['cluster.key'], null)
  // The names in existing homes.
  assert.deepEqual(tables, {
    members: [],
    records: [],
    replicas: [],
    rejoin: [],
    departure: [['left', 'AQ==']],
    'deny-keeping': [['due', 'AQ==']],
  })
})

test('concurrent joins, rotations and changes of settings run one at a time', async () => {
  await using member = await openServer(homeOf('member'))
  await using peer = await open(homeOf('joins often'))
  const { line } = await member.invite()
  await Promise.all([...Array.from({ length: 4 }, () => peer.join(line)), peer.config('zone', 'attic')])
  await peer.wait()
  assert.deepEqual(await Array.fromAsync(peer.members(), ({ liveness }) => liveness), ['alive', 'alive'])
  await Promise.all([peer.join(line), peer.rotate(), peer.join(line), member.rotate()])
  await until('they still are', async () => {
    const members = await Array.fromAsync(peer.members())
    return members.every(({ liveness }) => liveness === 'alive')
  })
  assert.equal((await peer.config('zone')).zone, 'attic')
})

test('a peer stays in its cluster if it cannot go online with an invite', async () => {
  const home = homeOf('stays')
  await using peer = await open(home)
  const before = await home.readFile('cluster.key')
  const key = { kind: 'member', bytes: new Uint8Array(32).fill(7) } as const
  await assert.rejects(peer.join(encodeInvite({ key, generation: 0, addresses: ['/of/another/time'] })), {
    code: 'ADDRESS_INVALID',
  })
  assert.equal(await home.readFile('cluster.key'), before)
  assert.deepEqual(peer.settings.bootstrap, [])
  assert.equal((await Array.fromAsync(peer.members())).length, 1)
  assert.ok(!(await readdir(home.path)).includes('change.json'))
})

test('an excluded machine reports its exclusion, and a new invite makes it a member again', async () => {
  await using host = await open(homeOf('host'))
  await using guest = await open(homeOf('guest'))
  await guest.join((await host.invite()).line)
  const old = (await guest.status()).peerId!
  const isThere = async (peer: string) => (await Array.fromAsync(host.members())).some(({ peerId }) => peerId === peer)
  assert.ok(await isThere(old))
  await host.rotate({ exclude: [old] })
  await until('the guest knows that it is out', async () => (await guest.status()).safety?.ok === false)
  await guest.join((await host.invite()).line)
  const { peerId = '' } = await guest.status()
  assert.notEqual(peerId, old)
  assert.ok(await isThere(peerId))
})

test('a peer that cannot go online again reports that, and retries until it can', async () => {
  const home = homeOf('returns')
  await using member = await openServer(homeOf('another member'))
  await using peer = await open(home)
  const read = home.readSecret
  let isFailing = false
  home.readSecret = (name) =>
    isFailing && name === 'identity.key' ? Promise.reject(new Error('the disk hangs')) : read.call(home, name)
  const { line } = await member.invite()
  isFailing = true
  await assert.rejects(peer.join(line), /the disk hangs/)
  assert.throws(() => peer.identity(), { code: 'NO_PEER', message: /keeps trying to go online: .*the disk hangs/ })
  isFailing = false
  await until('it is online', async () => ((await peer.status()) as { running: boolean }).running)
  assert.equal((await Array.fromAsync(peer.members())).length, 1)
  await peer.join(line)
})

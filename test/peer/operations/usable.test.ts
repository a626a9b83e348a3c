// The list of usable operations agrees with what a peer refuses, in each network and role.
import assert from 'node:assert/strict'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { listOperations, type NamedOperation } from '../../../src/api/operation.ts'
import { operations } from '../../../src/api/operations.ts'
import { Home } from '../../../src/peer/home/home.ts'
import type { LocalPeer } from '../../../src/peer/operations/local-peer.ts'
import { openPeer } from '../../../src/peer/operations/open.ts'

function open(directory: string, name: string, settings = {}): Promise<LocalPeer> {
  const flags = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false, bootstrap: [], name, ...settings }
  return openPeer({ home: new Home(join(directory, name)), online: true, doing: 'start', flags })
}

/** The code of the error with which a call with placeholder arguments ends, or `ok`. */
async function outcomeOf(peer: LocalPeer, { name, operation }: NamedOperation): Promise<string> {
  const owner = name.slice(0, -1).reduce((group, key) => Reflect.get(group, key), peer)
  const args = Object.keys(operation.positional.fields).map((field) => (field === 'ref' ? 'bafkqaaa' : 'absent'))

  try {
    const answer = Reflect.get(owner, name.at(-1)!).call(owner, ...args, {})
    await (operation.gives === 'one' ? answer : Array.fromAsync(answer))
    return 'ok'
  } catch (error) {
    return (error as { code: string }).code
  }
}

test('outside a cluster, no unlisted operation works, and no listed read needs a member', async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'potluck-usable-'))
  await using member = await open(directory.path, 'member')
  await using openPeer = await open(directory.path, 'open', { network: 'open' })
  await using hub = await open(directory.path, 'hub', { hub: true, routing: '127.0.0.1:0' })
  await hub.join((await member.invite({ hub: true })).line)

  const all = listOperations(operations)
  assert.equal((await member.overview.usable()).operations.length, all.length)

  for (const peer of [openPeer, hub]) {
    const usable = await peer.overview.usable()
    assert.equal(usable.isOpen, peer === openPeer)

    for (const named of all) {
      const { path, allows, gives, positional } = named.operation
      const isPlainRead = allows === 'read' && gives !== 'watch' && Object.keys(positional.fields).length === 0

      if (!usable.operations.includes(path)) assert.notEqual(await outcomeOf(peer, named), 'ok', path)
      else if (isPlainRead) assert.equal(await outcomeOf(peer, named), 'ok', path)
    }
  }
})

test('the list follows the role', async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'potluck-usable-'))
  await using admin = await open(directory.path, 'admin')
  await using member = await open(directory.path, 'member')
  await using storage = await open(directory.path, 'storage')
  await member.join((await admin.invite({ role: 'member' })).line)
  await storage.join((await admin.invite({ role: 'storage' })).line)

  const asked = ['invite', 'ipns/create', 'folder/rm', 'folder/share', 'add', 'leave', 'risk']
  const usableOn = async (peer: LocalPeer) => {
    const usable = await peer.overview.usable()
    return asked.filter((path) => usable.operations.includes(path))
  }

  assert.deepEqual(await usableOn(admin), asked)
  assert.deepEqual(await usableOn(member), ['folder/share', 'add', 'leave', 'risk'])
  assert.deepEqual(await usableOn(storage), ['leave', 'risk'])
})

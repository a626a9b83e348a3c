// A name that points to content without a pin is reported when it is set, and by `doctor`.
import assert from 'node:assert/strict'
import test from 'node:test'
import { Cluster, clusterOf, eventually, type Machine } from '../../twins/cluster.ts'

const site = (text: string) => [{ path: 'docs/guide.txt', content: text }]

async function listedNames({ peer }: Machine): Promise<(string | undefined)[]> {
  const checks = await Array.fromAsync(peer.doctor())
  const failed = checks.filter(({ check, ok }) => check === 'names' && !ok)
  return failed.map(({ message }) => /name '(.*?)'/.exec(message)?.[1])
}

test('ordinary and strict writes warn of the trash, of unpinned content and of inner CIDs', async () => {
  await using machines = new Cluster()
  const machine = await machines.start('a', { copies: 1 })
  const { peer } = machine
  const kept = (await peer.addAll(site('kept'))).cid
  const inner = (await peer.stat(`${kept}/docs`)).cid
  const loose = (await peer.addAll(site('loose'), { pin: false })).cid
  const removed = (await peer.addAll(site('removed'), { wait: 1 })).cid
  await peer.pinRemove(removed)

  for (const strict of [false, true]) {
    const noteOf = async (name: string, value: string) => (await peer.names.set(name, value, { strict })).note
    assert.equal(await noteOf('kept', kept), undefined)
    assert.equal(await noteOf('path', `/ipfs/${kept}/docs`), undefined)
    assert.equal(await noteOf('text', 'hello'), undefined)
    assert.match(await noteOf('inner', inner), /not the root of a pin/)
    assert.match(await noteOf('loose', loose), /not the root of a pin/)
    assert.match(await noteOf('removed', `${removed}/docs`), /in the trash.*pin restore/)
  }
  assert.deepEqual(await listedNames(machine), ['inner', 'loose', 'removed'])

  await peer.pinRestore(removed)
  await peer.pinAdd(loose)
  await peer.pinAdd(inner)
  assert.deepEqual(await listedNames(machine), [])

  await peer.pinRemove(kept, { force: true })
  assert.deepEqual(await listedNames(machine), ['kept', 'path'])
})

test('a member without the records asks for them, and still writes when nobody answers', async () => {
  await using machines = await clusterOf([{ copies: 1 }, { copies: 1, capacity: 0 }])
  const [server, client] = machines
  const { cid } = await server.peer.addAll(site('kept'), { wait: 1 })
  await eventually('the pin is known', async () => (await client.peer.names.set('site', cid)).note === undefined)
  assert.deepEqual(await listedNames(client), [])

  const other = (await server.peer.addAll(site('other'), { wait: 1 })).cid
  await server.stop()
  const written = await client.peer.names.set('site', other)
  assert.equal(written.value, other)
  assert.match(written.note, /too few members answered/)
})

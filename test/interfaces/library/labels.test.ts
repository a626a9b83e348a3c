// A pin's label changes only when the user gives another one.
import assert from 'node:assert/strict'
import { mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { Cluster, offline } from '../../twins/cluster.ts'
import { temporary } from './peers.ts'

const open = { network: 'open', bootstrap: [] }
const labelOf = async (peer, cid) => (await peer.status(cid)).label

for (const [kind, settings] of Object.entries({ 'a member': {}, 'an open peer': open })) {
  test(`on ${kind}, a default label never replaces one, and a long label is refused`, async () => {
    await using directory = await mkdtempDisposable(join(tmpdir(), 'potluck-labels-'))
    const file = join(directory.path, 'scan.pdf')
    await writeFile(file, 'contract')
    await using peer = await temporary(settings)
    const { cid } = await peer.add(file, { label: 'contract' })
    const draft = await peer.add(new Blob(['draft']), { label: 'draft' })

    await peer.add(file)
    await peer.add(new Blob(['contract']), { defaultLabel: 'dropped.pdf' })
    await peer.names.set('team/latest', cid, { pin: true })
    await peer.pinAdd('team/latest')
    await peer.add(file, { replaces: draft.cid })
    assert.equal(await labelOf(peer, cid), 'contract')

    await assert.rejects(peer.add(file, { label: 'x'.repeat(256) }), /at most 255 characters/)
    await peer.pinAdd(cid, { label: 'signed' })
    assert.equal(await labelOf(peer, cid), 'signed')

    const header = JSON.stringify({ path: 'a', size: 1 })
    const files = Buffer.from(`${String.fromCharCode(header.length)}${header}a`)
    const album = await peer.addFiles(files, { label: 'album' })
    await peer.addFiles(files, { name: 'DCIM' })
    for (const words of [CID.parse(album.cid).toV0().toString(), `${album.cid}/a`]) {
      const { pins } = await peer.overview.content({ words })
      assert.deepEqual(
        pins.map(({ label }) => label),
        ['album'],
      )
    }
  })

  test(`${kind} that is stopped lists its pins with their labels, and no expired one`, async (t) => {
    await using machines = new Cluster()
    const machine = await machines.start('one', settings)
    const expiresMs = Date.now() + 3_600_000
    await machine.peer.add(new Blob(['kept']), { label: 'kept' })
    await machine.peer.add(new Blob(['brief']), { label: 'brief', expiresMs })
    await machine.stop()

    await using stopped = await offline(machine)
    const labels = async () => (await Array.fromAsync(stopped.pinList(), ({ label }) => label)).sort()
    assert.deepEqual(await labels(), ['brief', 'kept'])

    t.mock.timers.enable({ apis: ['Date'], now: expiresMs + 1 })
    assert.deepEqual(await labels(), ['kept'])
  })
}

test("a peer that joins keeps the cluster's labels, and brings those of its other pins", async () => {
  await using member = await temporary()
  await using joining = await temporary(open)
  const shared = await member.add(new Blob(['shared']), { label: 'ours', copies: 1 })
  await joining.add(new Blob(['shared']), { label: 'theirs' })
  const own = await joining.add(new Blob(['own']), { label: 'own' })

  await joining.join((await member.invite()).line)
  // This first writes the records of the pins that the peer has brought.
  for (const { cid } of [shared, own]) await joining.pinSet(cid, { copies: 3 })
  await joining.wait()

  for (const peer of [member, joining])
    assert.deepEqual([await labelOf(peer, shared.cid), await labelOf(peer, own.cid)], ['ours', 'own'])
})

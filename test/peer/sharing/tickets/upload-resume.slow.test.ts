// An interrupted upload to a link resumes. What has arrived is in no folder, and is never continued with other content.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import * as fc from 'fast-check'
import { partialsMax } from '../../../../src/peer/sharing/links/link-table.ts'
import { partialsWithin } from '../../../../src/peer/sharing/links/partial-uploads.ts'
import { Receiving } from '../../../../src/peer/sharing/links/receiving.ts'
import { Dialog } from '../../../../src/peer/sharing/tickets/messages.ts'
import { bytesOf, clusterOf, digest, eventually, MiB } from '../../../twins/cluster.ts'

const machines = await clusterOf([{}])
after(() => machines[Symbol.asyncDispose]())
const [owner] = machines
const guest = await machines.start('guest')

for (const name of ['album', 'diary']) {
  owner.write(`${name}/first`, name)
  await owner.peer.folders.share(owner.at(name), { private: name === 'diary' })
}

const sizeBytes = 12 * MiB
const ticketFor = async (folder) =>
  (await owner.peer.links.create(folder, { ticket: true, upload: true, maxSize: sizeBytes })).ticket

/** Sends 8 MiB, and returns once the owner has dealt with the interruption. */
async function interrupt(t, path, ticket) {
  const receive = t.mock.method(Receiving.prototype, 'receive')
  const stop = new AbortController()
  const onProgress = ({ done }) => done >= 8 * MiB && stop.abort()

  await assert.rejects(guest.peer.sendTo(path, ticket, { onProgress, signal: stop.signal }))
  await assert.rejects(receive.mock.calls[0].result)
  receive.mock.restore()
}

/** Returns the newest ticket, with the owner's new address. */
async function restartOwner() {
  await owner.stop()
  await owner.start()
  return (await Array.fromAsync(owner.peer.links.list())).at(-1).ticket
}

async function assertArrives(path, bytes) {
  const { cid } = await owner.peer.add(bytes, { onlyHash: true })
  await eventually(`${path} is there`, () => owner.read(path) !== undefined)
  assert.equal(digest(owner.read(path)), digest(bytes))
  if (path.startsWith('album')) assert.equal((await owner.peer.stat(path)).cid, cid)
}

for (const [seed, folder] of ['album', 'diary'].entries())
  test(`an upload to ${folder} resumes after a restart and a collection`, async (t) => {
    const ticket = await ticketFor(folder)
    const bytes = bytesOf(sizeBytes, seed + 1)
    const path = guest.write(`${folder}.bin`, bytes)

    await interrupt(t, path, ticket)
    await assert.rejects(owner.peer.stat(`${folder}/${folder}.bin`), { code: 'PATH_NOT_FOUND' })
    const renewed = await restartOwner()
    await owner.peer.rpc.deps.store.gc()

    const { size } = await guest.peer.sendTo(path, renewed)
    assert.ok(size < sizeBytes && size % MiB === 0, `${size} bytes were sent`)
    await assertArrives(`${folder}/${folder}.bin`, bytes)
  })

test('other content is sent whole, even under the same ID', async (t) => {
  const { say } = Dialog.prototype
  t.mock.method(Dialog.prototype, 'say', function (format, value) {
    return say.call(this, format, value?.id ? { ...value, id: 'same' } : value)
  })

  const ticket = await ticketFor('album')
  const bytes = Buffer.from(bytesOf(sizeBytes, 3))
  await interrupt(t, guest.write('edited.bin', bytes), ticket)

  bytes[100] ^= 1
  assert.equal((await guest.peer.sendTo(guest.write('edited.bin', bytes), ticket)).size, sizeBytes)
  await assertArrives('album/edited.bin', bytes)
})

test('an upload starts over if the owner has freed its space', async (t) => {
  const ticket = await ticketFor('album')
  const bytes = bytesOf(sizeBytes, 4)
  await interrupt(t, guest.write('freed.bin', bytes), ticket)

  // The restart ends the folder's leases, which would protect the blocks.
  const renewed = await restartOwner()
  await owner.peer.gc()
  assert.equal((await guest.peer.sendTo(guest.at('freed.bin'), renewed)).size, sizeBytes)
  await assertArrives('album/freed.bin', bytes)
})

test("an uploader hears of the link's owner, not of a sender", async () => {
  const ticket = await ticketFor('album')
  await owner.stop()

  const message = /^the link's owner cannot be reached(?!.*send)/
  await assert.rejects(guest.peer.sendTo(guest.write('late', 'late'), ticket), { code: 'LINK_UNAVAILABLE', message })
})

test('the partial files of a link fit its limits, and the newest comes first', async () => {
  const partials = fc.array(fc.record({ sizeBytes: fc.integer({ min: 1, max: 20 }) }), { minLength: 1, maxLength: 40 })
  const property = fc.property(partials, fc.nat(400), (all, roomBytes) => {
    const kept = partialsWithin(all, roomBytes)
    assert.ok(kept.length <= partialsMax && kept.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) <= roomBytes)
    assert.equal(kept[0] === all[0], all[0].sizeBytes <= roomBytes)
  })
  await fc.assert(property, { seed: 1 })
})

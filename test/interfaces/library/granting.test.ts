// A method that grants access refuses options that it does not know. Other methods ignore them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { grantingOperations } from '../../../src/api/granting.ts'
import { listOperations } from '../../../src/api/operation.ts'
import { operations } from '../../../src/api/operations.ts'
import { temporary } from './peers.ts'

/** The operations that change something and give nobody access. A name that ends with a dot covers a group. */
const grantNothing = `add addAll get importCar pinAdd pinSet pinRemove pinRestore pinOrphans gc unpublish follows.
  connect leave forget recover friendPreview joinPreview config stop wait dag. dir. overview. service. alerts. disks.
  names.set names.remove names.policy ipns.create ipns.import ipns.remove ipns.restore keys.list keys.remove links.remove
  addFiles addFilesPreview browse.open deny.add deny.import kits.check kits.confirm kits.revoke kits.restore mounts.remove
  folders.deleteMany folders.undelete folders.moveMany folders.makeDirectory folders.put folders.delete folders.move
  folders.settle folders.places folders.uploadCheck folders.uploadWrite folders.uploadFinish folders.uploadCancel
  folders.revoke folders.recover folders.select folders.pause folders.resume folders.snapshot folders.removeSnapshot
  folders.dismiss folders.open folders.scan folders.accept folders.revert folders.merge folders.restore folders.purge
  folders.remove folders.close`.split(/\s+/)

const all = listOperations(operations)

test('every operation that changes something is known to grant access, or not to', () => {
  const isListed = (name) => grantNothing.some((one) => (one.endsWith('.') ? name.startsWith(one) : name === one))
  const undecided = all
    .filter(({ operation }) => operation.allows !== 'read' && !grantingOperations.has(operation))
    .map(({ name }) => name.join('.'))

  assert.deepEqual(
    undecided.filter((name) => !isListed(name)),
    [],
    'add it to src/api/granting.ts, or to the list in this test',
  )
})

test('each granting method refuses an unknown option, also an inherited one', async () => {
  await using peer = await temporary()

  for (const { name, operation } of all.filter(({ operation }) => grantingOperations.has(operation))) {
    const method = name.reduce((group, key) => group[key], peer)
    const positional = Object.keys(operation.positional.fields).map(() => 'x')

    for (const options of [{ expires: '1h' }, Object.create({ expires: '1h' })]) {
      const call = async () => {
        const result = await method(...positional, options)
        await result?.next?.()
      }
      await assert.rejects(call, { code: 'REQUEST_INVALID', message: /unknown option 'expires'/ }, name.join('.'))
    }
  }
  assert.deepEqual(await Array.fromAsync(peer.keys.list({ spare: true })), [])
})

test('a granting method takes a signal, a progress listener, and an unknown option without a value', async () => {
  await using peer = await temporary()
  const options = { readOnly: true, signal: new AbortController().signal, onProgress() {}, folder: undefined }

  assert.equal((await peer.keys.create('tv', options)).readOnly, true)
})

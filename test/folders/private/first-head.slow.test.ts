// A machine opens a folder before its owner has read the first file.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SharedState } from '../../../src/folders/state/state.ts'
import { Cluster } from '../../twins/cluster.ts'

for (const isPrivate of [false, true])
  test(`wait does not take an unread ${isPrivate ? 'private' : 'plain'} folder for an empty one`, async ({ mock }) => {
    await using machines = new Cluster()
    const owner = await machines.start('owner')
    const reader = await machines.invite(owner, 'reader')
    const [{ edit }, gate] = [SharedState.prototype, Promise.withResolvers()]
    using _ = { [Symbol.dispose]: gate.resolve }
    mock.method(SharedState.prototype, 'edit', async function (edits, options) {
      if (edits.length > 0) await gate.promise
      return await edit.call(this, edits, options)
    })
    owner.write('diary/note.txt', 'the note')
    await owner.peer.folders.share(owner.at('diary'), { private: isPrivate })
    if (isPrivate) await owner.peer.folders.grant('diary', reader.id)
    await reader.peer.folders.open('diary', reader.at('diary'))
    await assert.rejects(reader.peer.wait({ folder: 'diary', timeoutMs: 4_000 }), { code: 'UNSETTLED' })
    gate.resolve()
    await reader.peer.wait({ folder: 'diary' })
    assert.deepEqual(reader.readAll('diary'), { 'note.txt': 'the note' })
  })

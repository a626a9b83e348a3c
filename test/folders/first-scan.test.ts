// A scan that the user asks for before the first scan of a folder has been allowed to start.
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { test } from 'node:test'
import { Cluster } from '../twins/cluster.ts'

test('a scan directly after a restart waits for the file list, instead of failing', async () => {
  await using machines = new Cluster()
  const machine = await machines.start('nas')
  mkdirSync(machine.at('photos'))
  await machine.peer.folders.share(machine.at('photos'))
  await machine.stop()

  machine.write('photos/first.jpg', 'photo')
  await machine.start()
  await machine.peer.folders.scan('photos')

  const { entries } = await machine.peer.folders.browse('photos', '')
  assert.deepEqual(
    entries.map(({ name }) => name),
    ['first.jpg'],
  )
})

// Following onto a real exFAT disk, which ignores case, refuses some names, and has neither links nor modes.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Disk } from '../../../folders/real-disks/disks.ts'
import { enterSandbox } from '../../../folders/real-disks/sandbox.ts'
import { clusterOf, eventually } from '../../../twins/cluster.ts'

const skip = await enterSandbox()

test('what the disk cannot store is named, and everything else follows', { skip }, async (context) => {
  const disk = await Disk.create('exFAT', '32M')
  if (disk.skip) return context.skip(disk.skip)

  await using machines = await clusterOf([{}])
  const [owner] = machines
  const guest = await machines.start('guest')
  const top = join(disk.path, 'copy')
  const standing = async () => (await Array.fromAsync(guest.peer.follows.list()))[0]
  const onDisk = () =>
    Object.fromEntries(
      readdirSync(top, { recursive: true, withFileTypes: true })
        .filter((entry) => entry.isFile())
        .map(({ parentPath, name }) => join(parentPath, name))
        .map((path) => [path.slice(top.length + 1), readFileSync(path, 'utf8')]),
    )

  // exFAT keeps the two Unicode forms of a name apart.
  const stored = { 'A.txt': 'upper', 'Trip/Photo': 'photo', 'Trip/\u00e9': 'composed', 'Trip/e\u0301': 'decomposed' }
  owner.writeAll('album', { ...stored, 'a.txt': 'lower', 'Trip/10:30': 'colon' })
  symlinkSync('Photo', owner.at('album/Trip/link'))
  await owner.peer.folders.share(owner.at('album'))
  await owner.peer.wait({ folder: 'album' })
  const { ticket } = await owner.peer.links.create('album', { ticket: true })

  const namesAll = (text) => ['copy/a.txt', 'Trip/10:30', 'Trip/link'].every((name) => text.includes(name))
  await assert.rejects(guest.peer.get(ticket, { output: top, follow: true }), ({ message }) => namesAll(message))
  assert.deepEqual(onDisk(), stored)
  await eventually('it is reported', async () => {
    const { state, why } = await standing()
    const { problems } = await guest.peer.status()
    return state === 'incomplete' && namesAll(why) && problems.some(({ message }) => namesAll(message))
  })

  for (const name of ['Trip/10:30', 'Trip/link', 'A.txt']) rmSync(owner.at('album', name))
  renameSync(owner.at('album/Trip/Photo'), owner.at('album/Trip/PHOTO'))
  renameSync(owner.at('album/Trip'), owner.at('album/trip'))
  await owner.peer.wait({ folder: 'album' })
  await eventually(
    'it is current',
    async () => (await standing()).state === 'current' && readdirSync(top).includes('trip'),
  )

  const shown = Object.entries(onDisk()).filter(([path]) => !path.startsWith('.potluck-follow'))
  assert.deepEqual(Object.fromEntries(shown), owner.readAll('album'))
})

// A purge of a renamed file, with whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { householdOf } from '../idle/household.ts'

for (const kind of ['plain', 'private', 'lean'])
  test(`in a ${kind} folder, a purge reaches the earlier names, and names the snapshots that have them`, async () => {
    using house = await householdOf({ folders: 1, capacities: [1e9, 1e9], isPrivate: kind === 'private' })
    const [owner, other] = house
    const { files } = other.disks[0]
    if (kind === 'lean') await house.call(owner.peer.folders.set('f0', { lean: true }))

    const write = (path, text) => files.put(`/f0/${path}`, Buffer.from(text))
    const steps = [
      () => files.makeFoldersAbove('/f0/old/draft'),
      () => write('old/draft', 'password: hunter2'),
      () => house.call(owner.peer.folders.snapshot('f0', 'early')),
      () => files.rename('/f0/old/draft', '/f0/old/letter'),
      () => write('old/draft', 'other'),
      () => write('old/draft', 'other, edited'),
      () => write('old/letter', 'clean'),
      () => files.rename('/f0/old', '/f0/new'),
    ]
    for (const step of steps) {
      await step()
      await house.run(90_000)
    }

    const purged = await house.call(owner.peer.folders.purge('f0', 'new/letter'))
    assert.partialDeepStrictEqual(purged, { earlierNames: ['old/draft', 'old/letter'], snapshots: ['early'] })
    await house.run(90_000)

    for (const { peer } of [owner, other]) {
      const changes = await house.call(Array.fromAsync(peer.folders.versions('f0', 'old')))
      const sizes = new Set(changes.filter(({ cid }) => cid).map(({ size }) => size))
      assert.deepEqual(sizes, new Set(['other'.length, 'other, edited'.length]))
    }
  })

for (const isRenamed of [true, false])
  test(`a purge of a file that was ${isRenamed ? 'renamed' : 'created after a deletion'} and saved at once`, async () => {
    using house = await householdOf({ folders: 1, capacities: [1e9, 1e9] })
    const [{ peer, disks }] = house
    const { files } = disks[0]
    const write = (path, text) => {
      // Like a program, create the file and then write to it.
      for (const content of ['', text]) files.put(`/f0/${path}`, Buffer.from(content))
    }

    write('draft', 'password: hunter2')
    await house.run(90_000)

    if (isRenamed) {
      files.rename('/f0/draft', '/f0/letter')
    } else {
      files.delete('/f0/draft')
      write('letter', 'other')
    }
    write('sedX1', 'clean')
    files.rename('/f0/sedX1', '/f0/letter')
    await house.run(90_000)

    const { earlierNames } = await house.call(peer.folders.purge('f0', 'letter'))
    assert.deepEqual(earlierNames, isRenamed ? ['draft'] : undefined)
  })

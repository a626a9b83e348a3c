// After an upgrade, `potluck stop` also stops a peer whose release has no such operation.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { installRelease, lacksRelease, releases } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'

for (const commit of releases)
  test(`a peer of ${commit} stops cleanly`, { skip: await lacksRelease(commit) }, async () => {
    await using release = await installRelease(commit)
    await using old = await Program.open(release.launch)
    await using current = await Program.open()
    const peer = await old.start('anna')
    const exit = once(peer.process, 'exit')
    const { code, stderr } = await current.run(peer.home, ['stop'])
    assert.equal(code, 0, stderr)
    assert.deepEqual(await exit, [0, null])
  })

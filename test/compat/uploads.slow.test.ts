// `send --to` between this release and potluck 0.6.0, whose upload links keep no directories.
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { installRelease, lacksRelease } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'

const release = '2ed8f065'

test('uploads from and to 0.6.0 arrive flat, and the guest is told', {
  skip: await lacksRelease(release),
}, async () => {
  await using installed = await installRelease(release)
  await using old = await Program.open(installed.launch)
  await using present = await Program.open()

  for (const [owner, guest, told] of [
    [old, present, /will arrive side by side/],
    [present, old, /arrive side by side/],
  ] as const) {
    const peer = await owner.start('owner')
    await peer.run('folder', 'create', 'photos')
    const { lines } = await peer.run('link', 'photos', '--upload', '--ticket')
    mkdirSync(guest.path('party/ann'), { recursive: true })
    for (const name of ['a', 'ann/b']) writeFileSync(guest.path(`party/${name}`), name)

    const sent = await guest.run(guest.path('guest'), ['send', guest.path('party'), '--to', String(lines[0]?.ticket)])
    assert.equal(sent.code, 0, sent.stderr)
    assert.match(sent.stderr, told)
    const { lines: files } = await peer.run('folder', 'ls', 'photos')
    assert.deepEqual(files.map(({ name }) => name).sort(), ['a', 'b'])
  }
})

// A file that is large enough to be resumed arrives whole if the last release is on either side.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { installRelease, lacksRelease, lastRelease } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'
import { until } from '../twins/until.ts'

test(`uploads work to and from ${lastRelease}`, { skip: await lacksRelease(lastRelease) }, async () => {
  await using installed = await installRelease(lastRelease)
  await using old = await Program.open(installed.launch)
  await using present = await Program.open()
  const film = randomBytes(3_000_000)

  for (const [owning, sending] of [
    [old, present],
    [present, old],
  ]) {
    mkdirSync(owning.path('inbox'))
    const owner = await owning.start('owner')
    await owner.run('folder', 'share', owning.path('inbox'))
    const { ticket } = (await owner.run('link', 'ref:inbox', '--upload', '--ticket')).lines[0]

    writeFileSync(sending.path('film'), film)
    const { code, stderr } = await sending.run(sending.path('guest'), ['send', sending.path('film'), '--to', ticket])
    assert.equal(code, 0, stderr)

    await until('the film has arrived', () => existsSync(owning.path('inbox/film')))
    assert.ok(readFileSync(owning.path('inbox/film')).equals(film))
  }
})

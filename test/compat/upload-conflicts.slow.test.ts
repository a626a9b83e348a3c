// When an upload loses its name, a member of the last release ends with the same files.
import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { installRelease, lacksRelease, lastRelease } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'
import { until } from '../twins/until.ts'

async function ok(peer, ...args) {
  const { code, lines, stderr } = await peer.run(...args)
  assert.equal(code, 0, stderr)
  return lines[0]
}

function filesIn(directory) {
  const names = readdirSync(directory).filter((name) => !name.startsWith('.'))
  return Object.fromEntries(names.map((name) => [name, readFileSync(`${directory}/${name}`, 'utf8')]))
}

test(`an upload loses its name to a member of ${lastRelease}`, { skip: await lacksRelease(lastRelease) }, async () => {
  await using installed = await installRelease(lastRelease)
  await using old = await Program.open(installed.launch)
  await using present = await Program.open()
  const directories = [old.path('docs'), present.path('docs')]
  const everywhere = (files) => directories.every((directory) => isDeepStrictEqual(filesIn(directory), files))
  for (const directory of directories) mkdirSync(directory)

  const laptop = await old.start('laptop')
  await present.run(present.path('desk'), ['join', (await ok(laptop, 'invite')).line])
  const desk = await present.start('desk', '--gateway', '127.0.0.1:0')
  writeFileSync(old.path('docs/first'), 'first')
  await ok(laptop, 'folder', 'share', old.path('docs'))
  await until('the folder is known', async () => (await desk.run('folder', 'open', 'docs', directories[1])).code === 0)
  await until('the first file has arrived', () => everywhere({ first: 'first' }))
  await laptop.end('SIGTERM')

  // One of the two contents has the lower CID, so one upload would win an ordinary conflict.
  const { url } = await ok(desk, 'link', 'ref:docs', '--upload')
  for (const [name, own] of Object.entries({ a: 'b', b: 'a' })) {
    writeFileSync(old.path(`docs/${name}`), own)
    const path = new URL(url).pathname.replace(/\/$/, '')
    assert.ok((await fetch(`${desk.gateway}${path}/${name}`, { method: 'PUT', body: name })).ok)
  }

  await old.start('laptop')
  const expected = { first: 'first', a: 'b', b: 'a', 'a (2)': 'a', 'b (2)': 'b' }
  await until('both have the same files', () => everywhere(expected))
})

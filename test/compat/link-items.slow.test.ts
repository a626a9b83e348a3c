// Links that potluck 0.6.0 has stored by their paths: those that work at the upgrade are bound to their items, and dead
// ones stay dead.
import assert from 'node:assert/strict'
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { test } from 'node:test'
import { installRelease, lacksRelease } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'

const release = '2ed8f065'

test('links of 0.6.0 keep their items', { skip: await lacksRelease(release) }, async () => {
  await using installed = await installRelease(release)
  await using old = await Program.open(installed.launch)
  await using present = await Program.open()
  const at = (path) => old.path(`docs/${path}`)
  const write = (path, text) => {
    mkdirSync(dirname(at(path)), { recursive: true })
    writeFileSync(at(path), text)
  }

  const files = ['kept', 'saved', 'renamed-off', 'renamed-later', 'dead', 'deleted', 'tree/file', 'dead-tree/file']
  for (const path of [...files, 'inbox/file']) write(path, path)
  let peer = await old.start('anna', '--gateway', '127.0.0.1:0')
  const run = async (...args) => {
    const { code, lines, stderr } = await peer.run(...args)
    assert.equal(code, 0, stderr)
    return lines
  }
  await run('folder', 'share', at(''))
  await run('folder', 'scan', 'docs')

  const paths = {}
  for (const file of files) {
    const [top, ...below] = file.split('/')
    const [{ url }] = await run('link', `docs/${top}`)
    paths[file] = [new URL(url).pathname, ...below].join('/')
  }
  const [inbox] = await run('link', 'docs/inbox', '--upload')
  renameSync(at('dead'), at('moved'))
  renameSync(at('dead-tree'), at('moved-tree'))
  rmSync(at('deleted'))
  write('saved', 'saved with 0.6.0')
  await run('folder', 'scan', 'docs')
  await peer.end('SIGTERM')

  renameSync(at('renamed-off'), at('a'))
  for (const path of ['renamed-off', 'dead', 'dead-tree/file']) write(path, `other ${path}`)
  peer = await present.start(old.path('anna'), '--gateway', '127.0.0.1:0')
  await run('folder', 'scan', 'docs')

  for (const [from, to] of Object.entries({ 'renamed-later': 'b', tree: 'c', inbox: 'd' })) renameSync(at(from), at(to))
  for (const path of ['renamed-later', 'tree/file', 'inbox/file', 'deleted']) write(path, `other ${path}`)
  await run('folder', 'scan', 'docs')

  // Nobody has visited the links yet.
  await peer.end('SIGTERM')
  peer = await present.start(old.path('anna'), '--gateway', '127.0.0.1:0')

  const shown = {}
  for (const [file, path] of Object.entries(paths)) {
    const response = await fetch(peer.gateway + path)
    shown[file] = response.ok ? await response.text() : response.status
  }
  assert.deepEqual(shown, {
    kept: 'kept',
    saved: 'saved with 0.6.0',
    'renamed-off': 'renamed-off',
    'renamed-later': 'renamed-later',
    dead: 404,
    deleted: 404,
    'tree/file': 'tree/file',
    'dead-tree/file': 404,
  })

  const upload = await fetch(`${peer.gateway}${new URL(inbox.url).pathname}/sent`, { method: 'PUT', body: 'sent' })
  assert.ok(upload.ok)
  assert.deepEqual((await run('ls', 'docs/d')).map(({ name }) => name).sort(), ['file', 'sent'])
})

// A config.json in Windows-1252 is converted when this release first opens a home directory, and refused afterwards.
import assert from 'node:assert/strict'
import { mkdtempDisposable, readFile, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { Scope } from '../../../src/base/scope.ts'
import { openLockedHome } from '../../../src/peer/ground/locked-home.ts'
import type { Config } from '../../../src/peer/home/config.ts'
import { Home } from '../../../src/peer/home/home.ts'

const newDirectory = () => mkdtempDisposable(join(tmpdir(), 'potluck-migration-'))
const refused = { code: 'CONFIG_INVALID', message: /config\.json cannot be read: .*save it as plain text in UTF-8/ }

/** Opens the home directory with this config.json, and writes to its catalog, as every start does. */
async function openWith(home: Home, bytes: Uint8Array): Promise<Config> {
  await writeFile(home.at('config.json'), bytes)
  await using scope = new Scope()
  const { store, config } = await openLockedHome(scope, { home, doing: 'test' })
  await store.table('home').write([{ put: 'test', value: Uint8Array.of(1) }])
  return config
}

test('the file is converted once, with its comments and its lines in UTF-8', async () => {
  await using directory = await newDirectory()
  const home = new Home(directory.path)
  const bytes = Buffer.concat([
    Buffer.from('{ // \x80 5\r\n"name": "Zo\xeb",\r\n', 'latin1'),
    Buffer.from('"zone": "Büro"}'),
  ])

  const { name, zone } = await openWith(home, bytes)
  assert.deepEqual([name, zone], ['Zoë', 'Büro'])
  assert.equal(await readFile(home.at('config.json'), 'utf8'), '{ // € 5\r\n"name": "Zoë",\r\n"zone": "Büro"}')

  await assert.rejects(openWith(home, bytes), refused)
})

test('a file in another encoding is left as it is', async () => {
  const cyrillic = Buffer.from('{"name": "\xf4\xee\xf2\xee"}', 'latin1')
  const unmarkedUtf16 = Buffer.from('{"name": "Zoë"}', 'utf16le')

  for (const bytes of [cyrillic, unmarkedUtf16]) {
    await using directory = await newDirectory()
    const home = new Home(directory.path)
    await assert.rejects(openWith(home, bytes), refused)
    assert.deepEqual(await readFile(home.at('config.json')), bytes)
  }
})

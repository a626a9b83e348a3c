// Settings from POTLUCK_SET_* variables.
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { configKeys, readSettings, showSetting } from '../../../src/peer/home/config.ts'
import { settingsIn, variableOf } from '../../../src/peer/home/config-environment.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { openPeer } from '../../../src/peer/operations/open.ts'

test('every setting has a variable of its own that a shell can set', () => {
  for (const [key, { fallback }] of Object.entries(configKeys)) {
    assert.match(variableOf(key), /^POTLUCK_SET_[A-Z0-9_]+$/)
    if (fallback === '') continue

    const text = Array.isArray(fallback) ? fallback.join(',') : showSetting(key, fallback)
    assert.deepEqual(settingsIn({ [variableOf(key)]: text, POTLUCK_HOME: '/' }), { [key]: fallback })
  }
})

test('the error for an unknown key or an invalid value names the variable', () => {
  for (const [variable, value, message] of [
    ['POTLUCK_SET_COPYS', '2', /^POTLUCK_SET_COPYS names no setting; 'potluck config' lists all settings$/],
    ['POTLUCK_SET_COPIS', '2', /^POTLUCK_SET_COPIS names no setting; did you mean 'POTLUCK_SET_COPIES'\?$/],
    ['POTLUCK_SET_COPIES', 'many', /^POTLUCK_SET_COPIES: 'copies' must be a number/],
  ])
    assert.throws(() => settingsIn({ [variable]: value }), { code: 'CONFIG_INVALID', message })
})

test('a variable stays in force and is not saved when settings change', async (t) => {
  const home = new Home(await mkdtemp(join(tmpdir(), 'potluck-environment-')))
  t.after(() => rm(home.path, { recursive: true, force: true }))
  const fromEnvironment = settingsIn({ POTLUCK_SET_COPIES: '2', POTLUCK_SET_ZONE: 'east' })
  await using peer = await openPeer({ home, online: false, doing: 'test', flags: fromEnvironment, fromEnvironment })

  await peer.config('name', 'nas')
  await peer.config('copies', '5')

  assert.deepEqual(await readSettings(home), { name: 'nas', copies: 5 })
  assert.partialDeepStrictEqual(peer.settings, { name: 'nas', copies: 2, zone: 'east' })

  const shown = (await Array.fromAsync(peer.overview.settings())).find(({ key }) => key === 'copies')
  assert.partialDeepStrictEqual(shown, { value: '2', variable: 'POTLUCK_SET_COPIES' })
})

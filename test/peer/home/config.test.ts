// Settings: the valid contents of config.json, the errors for invalid ones, and the precedence of sources.
import assert from 'node:assert/strict'
import { mkdtemp, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import * as fc from 'fast-check'
import { times } from '../../../src/core/times.ts'
import {
  configKeys,
  keepFlags,
  mergeConfig,
  parseSetting,
  readSettings,
  showSetting,
  writeSettings,
} from '../../../src/peer/home/config.ts'
import { Home, homePath } from '../../../src/peer/home/home.ts'

const directory = await mkdtemp(join(tmpdir(), 'potluck-config-'))
after(() => rm(directory, { recursive: true, force: true }))
const home = new Home(directory)

test('flags override the file, and the file overrides the defaults', () => {
  const config = mergeConfig({ mdns: false }, { mdns: true, network: 'open' })
  assert.equal(config.mdns, false)
  assert.equal(config.network, 'open')
  assert.deepEqual(config.listen, configKeys.listen.fallback)
  assert.ok(Object.isFrozen(config))
})

test('settings survive a round trip, and only the owner can read them', async () => {
  await writeSettings(home, { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false })
  assert.deepEqual(await readSettings(home), { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false })
  assert.equal((await stat(home.at('config.json'))).mode & 0o777, 0o600)
})

const bad: [what: string, text: string, sentence: RegExp][] = [
  ['not JSON', '{', /is not JSON/],
  ['not an object', '[1]', /JSON object/],
  ['an unknown key', '{"lisen":[]}', /no key 'lisen'; did you mean 'listen'\?$/],
  ['a key in camel case', '{"repairGrace":1}', /no key 'repairGrace'; did you mean 'repair.grace'\?$/],
  ['a part of a key', '{"grace":1}', /no key 'grace'; did you mean 'repair.grace'\?$/],
  ['a key that resembles none', '{"colour":1}', /no key 'colour'; 'potluck config' lists all settings$/],
  ['a wrong type', '{"mdns":"maybe"}', /'mdns' must be true or false/],
  ['an API for everybody', '{"api":"0.0.0.0:5101"}', /'api' must be a loopback address/],
  ['a newer version', '{"version":99}', /newer potluck/],
  ['a prototype key', '{"toString":1}', /no key 'toString'/],
]
for (const [what, text, sentence] of bad)
  test(`config.json with ${what} is refused with an explanation`, async () => {
    await writeFile(home.at('config.json'), text)
    await assert.rejects(readSettings(home), sentence)
  })

test('lists come as JSON or as text with commas or spaces', () => {
  assert.deepEqual(parseSetting('bootstrap', '/a, /b'), ['/a', '/b'])
  assert.deepEqual(parseSetting('bootstrap', ['/a', '/b']), ['/a', '/b'])
  assert.throws(() => parseSetting('bootstrap', [1]), { code: 'CONFIG_INVALID' })
})

test('times, rates and counts of repair come as text with a unit or as plain numbers', () => {
  assert.equal(parseSetting('repair.grace', '12h'), 43_200_000)
  assert.equal(parseSetting('repair.grace', 43_200_000), 43_200_000)
  assert.equal(parseSetting('repair.grace', '0'), 0)
  for (const rate of ['20MB', '20MB/s', '20000000', 20e6]) assert.equal(parseSetting('repair.rate', rate), 20e6)
  assert.equal(parseSetting('repair.rate', '0'), 0)
  assert.equal(parseSetting('repair.concurrency', '16'), 16)
  for (const [key, value] of [
    ['repair.grace', '29d'],
    ['repair.grace', 'soon'],
    ['repair.grace', -1],
    ['repair.rate', 'fast'],
    ['repair.rate', 1.5],
    ['repair.concurrency', '0'],
    ['repair.concurrency', 17],
    ['repair.concurrency', '2h'],
  ] as const)
    assert.throws(() => parseSetting(key, value), { code: 'CONFIG_INVALID' }, `${key} ${value}`)
})

test('the home is the flag, else the environment, else ~/.potluck', () => {
  assert.equal(homePath('/a', { POTLUCK_HOME: '/b' }), '/a')
  assert.equal(homePath(undefined, { POTLUCK_HOME: '/b' }), '/b')
  assert.match(homePath(undefined, {}), /\.potluck$/)
})

test('only the owner can read secrets, and a damaged one is not silently replaced', async () => {
  const secret = Uint8Array.from({ length: 32 }, (_, index) => index)
  await home.writeSecret('cluster.key', secret)
  assert.deepEqual(await home.readSecret('cluster.key'), secret)
  assert.equal((await stat(home.at('cluster.key'))).mode & 0o777, 0o600)
  await writeFile(home.at('cluster.key'), '')
  await assert.rejects(home.readSecret('cluster.key'), { code: 'HOME_INVALID' })
  assert.equal(await home.readSecret('identity.key'), undefined)
})

test('hubs are base URLs, with or without /routing/v1', () => {
  const hubs = 'https://hub.example/ http://192.168.1.20:8102/routing/v1, https://hub.example/behind/routing/v1/'
  assert.deepEqual(parseSetting('hubs', hubs), [
    'https://hub.example',
    'http://192.168.1.20:8102',
    'https://hub.example/behind',
  ])
  for (const text of ['hub.example', 'ftp://hub.example', 'https://me:secret@hub.example', 'https://hub.example/?a=1'])
    assert.throws(() => parseSetting('hubs', text), /'hubs' must be a list of URLs/)
  assert.equal(parseSetting('routing', '[::]:0'), '[::]:0')
  for (const text of ['8102', '0.0.0.0:99999', 'http://a:1/b'])
    assert.throws(() => parseSetting('routing', text), /must be HOST:PORT, such as 0\.0\.0\.0:8102/)
})

test('the flags of the first start are saved, and later starts report flags that differ', async () => {
  const told = new Home(join(directory, 'told'))
  assert.deepEqual(await keepFlags(told, { zone: 'attic', listen: ['/ip4/0.0.0.0/tcp/1'] }), [])
  const differing = await keepFlags(told, { zone: 'cellar', listen: ['/ip4/0.0.0.0/tcp/1'], copies: 2 })
  assert.deepEqual(differing, ['zone'])
  assert.deepEqual(await readSettings(told), { zone: 'attic', listen: ['/ip4/0.0.0.0/tcp/1'], copies: 2 })
})

test('transfer limits are rates, and one that receivers would take for a stall is refused', () => {
  for (const key of ['limit.upload', 'limit.download']) {
    for (const rate of ['2MB', '2 MB/s', '16Mbit/s', 2e6]) assert.equal(parseSetting(key, rate), 2e6)
    assert.equal(parseSetting(key, '0'), 0)
    assert.equal(parseSetting(key, '2kB'), 2_000)
    for (const rate of ['500', 1_999, -1, 'fast', null])
      assert.throws(() => parseSetting(key, rate), { code: 'CONFIG_INVALID', message: /at least 2kB, or 0/ })
  }
})

test('settings are shown as people write them, and read back as the same', async () => {
  assert.equal(showSetting('capacity', configKeys.capacity.fallback), '100GB')
  assert.equal(showSetting('repair.grace', configKeys['repair.grace'].fallback), '12h')
  assert.equal(showSetting('bootstrap', []), '(none)')
  for (const key of ['capacity', 'repair.grace', 'repair.rate', 'relay.rate'] as const)
    await fc.assert(
      fc.property(fc.nat(times.absenceMs), (value) => assert.equal(parseSetting(key, showSetting(key, value)), value)),
    )
})

test('config.json is read however an editor saved it', async () => {
  const text = '{\r\n  // mine\r\n  "name": "Zoë\'s PC", "capacity": "1,5TB", "mdns": "No",\r\n}'
  for (const bytes of [`\ufeff${text}`, Buffer.from(`\ufeff${text}`, 'utf16le')]) {
    await writeFile(home.at('config.json'), bytes)
    assert.deepEqual(await readSettings(home), { name: "Zoë's PC", capacity: 1.5e12, mdns: false })
  }
  await writeFile(home.at('config.json'), '{\n"copies": 2\n"hub": true}')
  await assert.rejects(readSettings(home), /line 3/)
  assert.throws(() => parseSetting('capacity', '1,500GB'), /1\.5GB or 1500GB/)
})

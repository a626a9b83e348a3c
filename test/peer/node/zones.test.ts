// Zones with nearly equal names get a warning wherever a zone is set.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { zoneWarning } from '../../../src/peer/home/zone-warnings.ts'
import { temporary } from '../../interfaces/library/peers.ts'

const clash = /'küche' and 'Küche' differ only in case/

test('an invite, a join, a preview and a change of the setting warn of a similar zone', async () => {
  const logged: string[] = []
  await using first = await temporary({ zone: 'Küche' })
  await using second = await temporary({ log: { warn: (line) => clash.test(line) && logged.push(line) } })
  assert.equal((await first.invite({ zone: 'Küche' })).warning, undefined)
  assert.equal((await first.status({ preview: 'zone=küche' })).warning, undefined)

  const { line, warning } = await first.invite({ zone: 'küche' })
  assert.match(warning, clash)
  assert.match((await second.join(line)).warning, clash)
  assert.equal(logged.length, 1)

  await second.config('zone', 'cellar')
  assert.match((await second.status({ preview: 'zone=küche' })).warning, clash)

  await second.config('zone', 'küche')
  assert.equal(logged.length, 2)
})

const warningOf = (zone: string, other: string) => zoneWarning(zone, [{ zone: other, state: 'joined' }])

test('a zone that differs in punctuation, character width or one typo gets a warning', () => {
  for (const zone of ['home.', 'ｈｏｍｅ', 'hom', 'hoome', 'hmoe', 'hone', 'Homes']) {
    assert.match(warningOf(zone, 'home') ?? '', /and 'home' have nearly the same name, but count as two/, zone)
    assert.match(warningOf('home', zone) ?? '', /nearly the same name/, zone)
  }
  assert.match(warningOf('rack-1', 'rack1') ?? '', /nearly the same name/)
})

test('equal, numbered, short and different zones get no warning', () => {
  const pairs = [
    'home home',
    'home home2',
    'rack1 rack2',
    'site-a site-b',
    'eu-1a eu-1b',
    'nas gas',
    'east west',
    '🏠 🏢',
  ]
  for (const pair of pairs) {
    const [zone = '', other = ''] = pair.split(' ')
    assert.equal(warningOf(zone, other), undefined, pair)
  }
})

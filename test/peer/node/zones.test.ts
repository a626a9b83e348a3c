// Zones that differ only in case get a warning wherever a zone is set.
import assert from 'node:assert/strict'
import { test } from 'node:test'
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

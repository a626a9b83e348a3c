// `sim --plant` is another spelling of `sim --bug`.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Program } from '../twins/program.ts'

test('sim --plant injects a bug, which the simulation finds', async () => {
  await using program = await Program.open()
  const sim = 'sim records --seed 1 --plant wall-clock-wins'.split(' ')
  assert.match((await program.run(program.path('home'), sim)).stderr, /SIMULATION_FAILED.*--bug wall-clock-wins/)
  assert.equal((await program.run(program.path('home'), [...sim, '--bug', 'no-overlap'])).code, 2)
})

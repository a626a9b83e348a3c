// One short run of each cluster simulation, through the command. The slow suite runs many seeds and the injected bugs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Program } from '../../twins/program.ts'

for (const name of ['records', 'pins']) {
  test(`a short simulation of ${name} finds no violation`, async () => {
    await using program = await Program.open()
    const args = ['sim', name, '--seed', '1', '--steps', '30']
    const { code, stdout, stderr, lines } = await program.run(program.path('home'), args)
    assert.equal(code, 0, stdout + stderr)
    assert.deepEqual(lines[0].failures, [])
    assert.ok(lines[0].acknowledged > 10)
  })
}

// `bench repair` at a tiny size: its five processes form a cluster, lose two members and repair, and the figures are
// consistent. Speed is not checked.
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { PlanningAnswer, PlanningCommand } from '../../../src/lab/bench/planning-role.ts'
import { benchRepair } from '../../../src/lab/bench/repair.ts'
import { Role } from '../../../src/lab/bench/role.ts'

test('the pins of a killed member are copied once, and the figures show it', async ({ signal }) => {
  const directory = await mkdtemp(join(tmpdir(), 'potluck-bench-test-'))
  const said = []
  try {
    const { figures } = await benchRepair({
      directory,
      runs: 1,
      files: 1,
      sizeBytes: 50_000,
      pins: 240,
      graceMs: 15_000,
      pinnedBytes: 6e6,
      budget: 20_000,
      plannedPins: 20,
      signal,
      say: (line) => said.push(line),
    })
    const values = (what: RegExp) => figures.find((figure) => what.test(figure.what))
    const copied = values(/^copied/)
    assert.ok(copied!.values[0]! > 0)
    // Nodes of the DAGs come on top of the bytes, and a fetch that stalls asks another member.
    assert.ok(copied!.values[0]! >= copied!.ceiling!.values[0]!)
    assert.ok(copied!.values[0]! < 1.2 * copied!.ceiling!.values[0]!, JSON.stringify({ copied, said }))
    for (const { what, values, ceiling } of figures) {
      assert.ok(values.length > 0 && values.every(Number.isFinite), what)
      if (ceiling) assert.equal(values.length, ceiling.values.length, what)
    }
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
})

test('planning moves the pins of the lost member, and few others', async ({ signal }) => {
  using planner = new Role<PlanningCommand, PlanningAnswer>('planning-role', signal)
  const { moves, heapBytes, planSeconds, roundSeconds } = await planner.ask({ pins: 600, members: 6 })
  // Each member holds half of all.
  assert.ok(moves > 200 && moves < 450, `${moves} moves`)
  assert.ok(heapBytes > 0 && planSeconds > 0 && roundSeconds > 0)
})

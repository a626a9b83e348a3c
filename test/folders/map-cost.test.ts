// The blocks that one edit reads and writes do not grow with the directory. map-cost.extended.test.ts has the large cases.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { editState } from '../../src/folders/map/edits.ts'
import { emptyState, forgetVersions, joinStates } from '../../src/folders/map/join.ts'
import { Nodes } from '../../src/folders/map/nodes.ts'
import { fileOf } from './machines.ts'
import { assertBounded, buildFolder, burdens, costsOfEdit } from './map-costs.ts'
import { cidOf } from './map-histories.ts'

for (const entries of [100, 2_000])
  for (const [name, burden] of Object.entries(burdens).filter(([name]) => !name.startsWith('10,000')))
    test(`an edit beside ${entries} entries and ${name}`, async (t) => {
      t.diagnostic(await assertBounded({ form: 2, entries, ...burden }))
    })

test('in form 1, a conflict does not make an edit read the rows of its directory', async () => {
  const { edit, join, wanted } = await costsOfEdit(
    await buildFolder({ form: 1, entries: 2_000, ...burdens['one conflict'] }),
  )
  for (const { readBlocks } of [edit, join, wanted]) assert.ok(readBlocks <= 10, `${readBlocks} blocks`)
})

test('expiring versions reads only the nodes that have some', async () => {
  const { blocks, state } = await buildFolder({ form: 2, entries: 2_000, versions: 3 })
  blocks.asked.length = 0
  const nodes = new Nodes({ reader: blocks, writer: blocks })
  assert.equal((await forgetVersions({ nodes }, state, state.top!.latestMs + 1)).top!.oldestMs, undefined)
  assert.ok(blocks.asked.length <= 10, `${blocks.asked.length} blocks`)
})

test('joining a much earlier state writes nothing and reads only its names', async () => {
  const { blocks, state: large } = await buildFolder({ form: 2, entries: 2_000 })
  const deps = { nodes: new Nodes({ reader: blocks, writer: blocks }) }
  const edits = [{ path: 'photos/early', before: undefined, now: fileOf('early') }]
  const { state: early } = await editState(deps, emptyState, edits, { writer: 'carl~1', nowMs: 1 })
  const state = await joinStates(deps, large, early)
  blocks.asked.length = 0
  const nodes = new Nodes({ reader: blocks, writer: { put: async () => assert.fail('a block was written') } })
  assert.equal(cidOf(await joinStates({ nodes }, state, early)), cidOf(state))
  assert.ok(blocks.asked.length <= 10, `${blocks.asked.length} blocks`)
})

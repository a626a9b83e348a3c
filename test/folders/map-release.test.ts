// The folder map against the code of release e252ece: form 1 has the same blocks, and form 2 is refused.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import * as fc from 'fast-check'
import { editState } from '../../src/folders/map/edits.ts'
import { encodeState } from '../../src/folders/map/encoding.ts'
import { emptyState, forgetVersions, joinStates, upgradeState } from '../../src/folders/map/join.ts'
import { Nodes } from '../../src/folders/map/nodes.ts'
import { purgeState } from '../../src/folders/map/restore.ts'
import { lacksRelease, openRelease } from '../twins/last-release.ts'
import { MemoryBlocks } from '../twins/memory-blocks.ts'
import { afterStep, fillerEdits, histories, machineCount } from './map-histories.ts'

const commit = 'e252ece'
const numRuns = Number(process.env.POTLUCK_TEST_RUNS ?? 40)

test(`form 1 is what ${commit} writes, and ${commit} refuses form 2`, {
  skip: await lacksRelease(commit),
}, async () => {
  await using earlier = await openRelease(commit)
  const modules = ['edits', 'encoding', 'join', 'nodes', 'restore'].map(
    (name) => import(pathToFileURL(`${earlier.source}/src/folders/map/${name}.ts`).href),
  )
  const old = Object.assign({}, ...(await Promise.all(modules)))
  // A deletion now gives conflict copies rows of their own, by further ordinary edits. A mover's does not.
  const editAsMover = (deps, state, edits, author) => editState(deps, state, edits, { ...author, isMover: true })
  const present = { editState: editAsMover, encodeState, emptyState, forgetVersions, joinStates, purgeState, Nodes }
  const check = async ({ fillers, steps }: typeof histories extends fc.Arbitrary<infer T> ? T : never) => {
    const roots = async (release: typeof old) => {
      const blocks = new MemoryBlocks()
      const nodes = new release.Nodes({ reader: blocks, writer: blocks })
      const author = { writer: 'first~1', nowMs: 0 }
      const first = await release.editState({ nodes }, release.emptyState, fillerEdits(fillers), author)
      const states = Array(machineCount).fill(first.state)
      const found = []
      for (const [index, step] of steps.filter((step) => step.do !== 'upgrade').entries()) {
        states[step.at] = await afterStep(release, nodes, states, step, index + 1)
        found.push(Buffer.from(release.encodeState(states[step.at])).toString('hex'))
      }
      return found
    }
    assert.deepEqual(await roots(present), await roots(old))
  }
  await fc.assert(fc.property(histories, check), { numRuns, seed: 3 })
  // About as many as fit into one UnixFS block of form 1.
  for (const [index, { steps }] of (await fc.sample(histories, { numRuns: 2, seed: 4 })).entries())
    await check({ fillers: 1_795 + 10 * index, steps })

  const blocks = new MemoryBlocks()
  const upgraded = await upgradeState({ nodes: new Nodes({ reader: blocks, writer: blocks }) }, emptyState)
  assert.throws(() => old.decodeState(encodeState(upgraded)), { code: 'FOLDER_INVALID', message: /update potluck/ })
})

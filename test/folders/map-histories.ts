// Random histories of a folder with many conflicts whose names compete, and a reference that describes a directory from all its rows.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { packed } from '../../src/content/files/unixfs/dag-pb.ts'
import { directoryBlocks } from '../../src/content/files/unixfs/directory.ts'
import { unixfsV1 } from '../../src/content/files/unixfs/profiles.ts'
import { Block, codecs } from '../../src/core/block.ts'
import { nameBeside } from '../../src/folders/map/conflict-names.ts'
import { encodeState } from '../../src/folders/map/encoding.ts'
import type { Nodes } from '../../src/folders/map/nodes.ts'
import { type Shown, shownIn } from '../../src/folders/map/shown.ts'
import { tagOf } from '../../src/folders/map/tags.ts'
import type { Directory, Form, State } from '../../src/folders/map/types.ts'
import type { Edit } from '../../src/folders/types.ts'
import { fileOf } from './machines.ts'

export const machineCount = 3
const copyOf = (name: string, machine: number) => nameBeside(name, `conflict of m${machine}, 1970-01-01 00.00.00`)
const long = 'é'.repeat(120)
const originals = ['a.txt', '.b', `${long}1.txt`, `${long}2.txt`, `c.${long}`]
const names = [...originals, ...originals.map((name) => copyOf(name, 0)), copyOf(copyOf('a.txt', 0), 1)]
const paths = [...names, 'a.txt/inner', `${copyOf('a.txt', 1)}/inner`, 'd/a.txt']

const at = fc.nat(machineCount - 1)
const step = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({ do: fc.constant('add' as const), at, paths: fc.subarray(paths, { maxLength: 5 }) }),
  },
  { weight: 6, arbitrary: fc.record({ do: fc.constant('join' as const), at, from: at }) },
  {
    weight: 6,
    arbitrary: fc.record({
      do: fc.constantFrom('replace' as const, 'delete' as const),
      at,
      picks: fc.array(fc.nat(), { maxLength: 4 }),
    }),
  },
  { weight: 2, arbitrary: fc.record({ do: fc.constantFrom('purge' as const, 'upgrade' as const), at }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('forget' as const), at, beforeMs: fc.nat(30) }) },
)
export type Step = typeof step extends fc.Arbitrary<infer T> ? T : never

/** `fillers`: no other files, a few more than are rebuilt, or about as many as fit into one UnixFS block of form 2. */
export const histories = fc.record({
  fillers: fc.constantFrom(0, 66, 106, 112),
  steps: fc.array(step, { minLength: 10, maxLength: 30 }),
})

export function fillerEdits(count: number): Edit[] {
  return Array.from({ length: count }, (_, index) => ({
    path: `filler ${index} `.padEnd(100, '-'),
    before: undefined,
    now: fileOf('filler'),
  }))
}

export function cidOf(state: State): string {
  return Block.of(codecs.dagCbor, encodeState(state)).cid.toString()
}

/** Everything that is shown, by path, from reading every directory whole. */
export async function allShown(nodes: Nodes, top: Directory | undefined, above = ''): Promise<Map<string, Shown>> {
  const found = new Map<string, Shown>()
  for (const shown of shownIn(await nodes.rows(top?.names))) {
    found.set(above + shown.name, shown)
    for (const inner of await allShown(nodes, shown.below, `${above}${shown.name}/`)) found.set(...inner)
  }
  return found
}

export async function assertDescribed(nodes: Nodes, directory: Directory | undefined, form: Form): Promise<void> {
  if (!directory) return
  const profile =
    form === 1
      ? unixfsV1
      : { ...unixfsV1, shardBy: 'links-bytes' as const, shardAboveBytes: 16_384, shardBits: 6 as const }
  const build = (links: Parameters<typeof packed>[0][]) => {
    const blocks = directoryBlocks(profile, links.map(packed))
    for (;;) {
      const next = blocks.next()
      if (next.done) return next.value
    }
  }
  const rows = await nodes.rows(directory.names)
  const shown = shownIn(rows)
  const { cid, tsize } = build(
    shown.map(({ name, item, below }) => {
      if (item.type !== 'folder') return { name, cid: item.cid, tsize: item.dagBytes }
      return below ? { name, cid: below.unixfsRoot, tsize: below.unixfsBytes } : { name, ...build([]) }
    }),
  )
  const all = [...(await allShown(nodes, directory)).values()]
  const sizes = all.flatMap(({ item }) => (item.type === 'folder' ? [] : [item.sizeBytes]))
  const ends = rows.flatMap(([, { past, below }]) =>
    [...past.map(({ untilMs }) => untilMs), below?.oldestMs ?? []].flat(),
  )
  const starts = rows.flatMap(([, { live, below }]) => [...live.map(({ atMs }) => atMs), below?.latestMs ?? 0])
  assert.deepEqual(
    { ...directory, unixfsRoot: directory.unixfsRoot.toString() },
    {
      names: directory.names,
      unixfsRoot: cid.toString(),
      unixfsBytes: tsize,
      items: all.length,
      files: sizes.length,
      bytes: sizes.reduce((sum, size) => sum + size, 0),
      copies: all.filter(({ isCopy }) => isCopy).length,
      odd: shown.filter(({ name, row }) => name !== row).length,
      oldestMs: ends.length > 0 ? Math.min(...ends) : undefined,
      latestMs: Math.max(...starts, ...ends),
    },
  )
  for (const [, { below }] of rows) await assertDescribed(nodes, below, form)
}

/** The functions of one release that change a state. */
export type Release = Pick<typeof import('../../src/folders/map/join.ts'), 'joinStates' | 'forgetVersions'> &
  Pick<typeof import('../../src/folders/map/edits.ts'), 'editState'> &
  Pick<typeof import('../../src/folders/map/restore.ts'), 'purgeState'> & {
    upgradeState(deps: { nodes: Nodes }, state: State): Promise<State>
  }

/** The state of the machine `step.at` after a step at the time `nowMs`. */
export async function afterStep(
  release: Release,
  nodes: Nodes,
  states: readonly State[],
  step: Step,
  nowMs: number,
): Promise<State> {
  const [deps, state] = [{ nodes }, states[step.at]!]
  if (step.do === 'join') return await release.joinStates(deps, state, states[step.from]!)
  if (step.do === 'upgrade') return await release.upgradeState(deps, state)
  if (step.do === 'forget') return await release.forgetVersions(deps, state, Math.min(step.beforeMs, nowMs))
  if (step.do === 'purge') return (await release.purgeState(deps, state, [])).state
  const edits: Edit[] = []
  if (step.do === 'add')
    for (const path of step.paths) edits.push({ path, before: undefined, now: fileOf(`${nowMs} ${path}`) })
  else if ('picks' in step) {
    const shown = [...(await allShown(nodes, state.top))].filter(([path]) => !/^filler \d\d/.test(path))
    for (const pick of shown.length > 0 ? new Set(step.picks.map((pick) => pick % shown.length)) : []) {
      const [path, one] = shown[pick]!
      edits.push({ path, before: tagOf(one), now: step.do === 'delete' ? undefined : fileOf(`${nowMs} ${path}`) })
    }
  }
  return (await release.editState(deps, state, edits, { writer: `m${step.at}~1`, nowMs })).state
}

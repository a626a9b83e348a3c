// Counts the blocks that one edit reads and writes at each stage, from the machine that makes it to the status on another.
import assert from 'node:assert/strict'
import type { Block } from '../../src/core/block.ts'
import { folderLimits } from '../../src/folders/limits.ts'
import { wantedAfterEdits } from '../../src/folders/map/differences.ts'
import { editState } from '../../src/folders/map/edits.ts'
import { changesIn, copiesIn } from '../../src/folders/map/history.ts'
import { emptyState, joinStates } from '../../src/folders/map/join.ts'
import { Nodes } from '../../src/folders/map/nodes.ts'
import { tagOf } from '../../src/folders/map/tags.ts'
import type { Form, State } from '../../src/folders/map/types.ts'
import { MemoryBlocks } from '../twins/memory-blocks.ts'
import { fileOf } from './machines.ts'

export interface Layout {
  form: Form
  /** Files in the directory of the edited file. */
  entries: number
  conflicts?: { count: number; directory: 'photos' | 'other' }
  /** Earlier versions of the edited file. */
  versions?: number
}

export interface Cost {
  readBlocks: number
  readBytes: number
  writtenBlocks: number
  writtenBytes: number
}

const startMs = 1_800_000_000_000
const pathOf = (index: number) => `photos/IMG_${String(index).padStart(6, '0')}.jpg`

/** A machine whose caches start empty. */
class Meter {
  readonly nodes: Nodes
  #cost: Cost = { readBlocks: 0, readBytes: 0, writtenBlocks: 0, writtenBytes: 0 }

  constructor(blocks: MemoryBlocks) {
    const get = async (cid: Block['cid']) => {
      const block = await blocks.get(cid)
      this.#cost.readBlocks++
      this.#cost.readBytes += block.bytes.byteLength
      return block
    }
    const put = async (block: Block) => {
      this.#cost.writtenBlocks++
      this.#cost.writtenBytes += block.bytes.byteLength
      await blocks.put(block)
    }
    this.nodes = new Nodes({ reader: { get }, writer: { put } })
  }

  async measure(work: (deps: { nodes: Nodes }) => Promise<unknown>): Promise<Cost> {
    this.#cost = { readBlocks: 0, readBytes: 0, writtenBlocks: 0, writtenBytes: 0 }
    await work(this)
    this.nodes.flushed()
    return { ...this.#cost }
  }
}

async function addFiles(nodes: Nodes, from: State, paths: string[], writer: string): Promise<State> {
  const now = fileOf(writer, startMs)
  const edits = paths.map((path) => ({ path, before: undefined, now }))
  return (await editState({ nodes }, from, edits, { writer, nowMs: startMs })).state
}

async function replace(nodes: Nodes, state: State, path: string, nowMs: number): Promise<State> {
  const edit = {
    path,
    before: tagOf((await nodes.shownAt(state.top, path.split('/')))!),
    now: fileOf(`${nowMs}`, nowMs),
  }
  return (await editState({ nodes }, state, [edit], { writer: 'anna~12345678', nowMs })).state
}

const blocks = new MemoryBlocks()
/** Large directories take seconds to build, so layouts share them. */
const plainFolders = new Map<string, State>()

export async function buildFolder(layout: Layout) {
  const { nodes } = new Meter(blocks)
  const { count = 0, directory } = layout.conflicts ?? {}
  const contested = Array.from({ length: count }, (_, index) => `${directory}/note ${index}.txt`)
  const paths = Array.from({ length: layout.entries }, (_, index) => pathOf(index))
  const empty = { ...emptyState, form: layout.form }
  const key = `${layout.form} ${layout.entries}`
  if (!plainFolders.has(key)) plainFolders.set(key, await addFiles(nodes, empty, paths, 'anna~12345678'))
  let state = await addFiles(nodes, plainFolders.get(key)!, contested, 'anna~12345678')
  state = await joinStates({ nodes }, state, await addFiles(nodes, empty, contested, 'ben~12345678'))
  for (let version = 1; version <= (layout.versions ?? 0); version++)
    state = await replace(nodes, state, pathOf(7), startMs + version)
  return { blocks, state }
}

async function status(nodes: Nodes, { top }: State): Promise<void> {
  await copiesIn(nodes, top, folderLimits.conflictsShown)
  await changesIn(nodes, top, { most: folderLimits.changesShown })
}

/** Each stage starts with empty caches, except `status`, which follows the `firstStatus` of the earlier state. */
export async function costsOfEdit({ state }: Awaited<ReturnType<typeof buildFolder>>, path = pathOf(7)) {
  let [edited, joined] = [state, state]
  const edit = await new Meter(blocks).measure(async ({ nodes }) => {
    edited = await replace(nodes, state, path, startMs + 1_000)
  })
  const join = await new Meter(blocks).measure(async (deps) => {
    joined = await joinStates(deps, state, edited)
  })
  const wanted = await new Meter(blocks).measure(({ nodes }) =>
    Array.fromAsync(wantedAfterEdits(nodes, { before: state.top, now: joined.top, edited: [path] })),
  )
  const running = new Meter(blocks)
  const firstStatus = await running.measure(({ nodes }) => status(nodes, state))
  return { edit, join, wanted, firstStatus, status: await running.measure(({ nodes }) => status(nodes, joined)) }
}

const conflicts = (count: number, directory: 'photos' | 'other') => ({ conflicts: { count, directory } })

/** What a directory is tested with, besides its entries. */
export const burdens: Record<string, Pick<Layout, 'conflicts' | 'versions'>> = {
  'nothing else': {},
  '100 versions of the file': { versions: 100 },
  'one conflict': conflicts(1, 'photos'),
  '10,000 conflicts in the directory': conflicts(10_000, 'photos'),
  '10,000 conflicts elsewhere': conflicts(10_000, 'other'),
}

/** Asserts bounds that do not depend on the layout, and returns the figures as one line. */
export async function assertBounded(layout: Layout): Promise<string> {
  const folder = await buildFolder(layout)
  const { firstStatus, ...stages } = await costsOfEdit(folder)
  for (const [stage, cost] of Object.entries(stages)) {
    const isBounded = cost.readBlocks <= 50 && cost.readBytes <= 60_000 && cost.writtenBytes <= 30_000
    assert.ok(isBounded, `${stage}: ${JSON.stringify(cost)}`)
  }
  // It lists up to 1,000 conflicts, and each may be in a node of its own.
  const listed = Math.min(layout.conflicts?.count ?? 0, folderLimits.conflictsShown)
  assert.ok(firstStatus.readBytes <= 50_000 + 4_500 * listed, JSON.stringify(firstStatus))
  if (layout.conflicts) {
    const { edit, join, wanted } = await costsOfEdit(folder, `${layout.conflicts.directory}/note 0.txt`)
    for (const cost of [edit, join, wanted])
      assert.ok(cost.readBytes <= 60_000 && cost.writtenBytes <= 40_000, `of a conflict: ${JSON.stringify(cost)}`)
  }
  return Object.entries({ ...stages, firstStatus })
    .map(([stage, { readBytes, writtenBytes }]) => `${stage} reads ${readBytes}, writes ${writtenBytes}`)
    .join('; ')
}

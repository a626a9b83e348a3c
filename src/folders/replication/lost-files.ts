// Lists the files, and counts the versions, of a folder that the online members cannot supply completely.
// It walks the whole map.
import type { CID } from 'multiformats/cid'
import type { LostFiles } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import { Breaks } from '../../base/breaks.ts'
import type { Clock } from '../../base/clock.ts'
import { incompleteFiles } from '../../content/files/read/incomplete.ts'
import type { Losses } from '../../content/pins/folder-set.ts'
import { limits } from '../../core/limits.ts'
import { keptIn } from '../map/contents.ts'
import { rowsAt } from '../map/paths.ts'
import type { SharedState } from '../state/state.ts'

export async function searchLostFiles(
  { state, clock }: { state: SharedState; clock: Clock },
  losses: Losses,
  options: Abortable,
): Promise<LostFiles | undefined> {
  const lost: LostFiles = { files: 0, versions: 0, paths: [], away: losses.away }
  const paths: string[] = []

  const contents = keptIn(state.nodes, state.state, new Breaks(clock), options)
  for await (const { path, isCurrent } of incompleteFiles({ ...losses, reader: state.reader }, contents, options)) {
    if (isCurrent) lost.files++
    else lost.versions++
    if (isCurrent && paths.length < limits.lostPathsNamed) paths.push(path)
  }
  if (lost.files + lost.versions === 0) return undefined

  const earlier = await earlierVersions(state, paths.sort(), losses, options)
  return { ...lost, paths, ...(earlier.length > 0 && { earlier }) }
}

/** For each path that has one, the newest earlier version that can be read. */
async function earlierVersions(
  { nodes, state, reader }: SharedState,
  paths: readonly string[],
  losses: Losses,
  options: Abortable,
): Promise<NonNullable<LostFiles['earlier']>> {
  const rows = await rowsAt(nodes, state.top, paths)
  const versions: { cid: CID; path: string; atMs: number }[] = []
  for (const [path, row] of rows) {
    for (const { item, atMs } of row?.past ?? []) {
      if (item.type === 'file') versions.push({ cid: item.cid, path, atMs })
    }
  }

  const lost = new Set(await Array.fromAsync(incompleteFiles({ ...losses, reader }, versions, options)))
  const readable = versions.filter((version) => !lost.has(version))
  const byPath = Map.groupBy(readable, ({ path }) => path)

  return Array.from(byPath, ([path, all]) => {
    const newestMs = Math.max(...all.map(({ atMs }) => atMs))
    return { path, at: new Date(newestMs).toISOString() }
  })
}

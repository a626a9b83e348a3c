// Turns a request to restore a snapshot, or a point in time, into the options of `state.restore`. A *mass change* is an
// event such as the deletion of many files. A snapshot is kept for it, so that it can be undone.

import { FoldersError } from '../../../folders/errors.ts'
import type { ChangeOptions } from '../../../folders/ignore/protection.ts'
import { intactMoves } from '../../../folders/map/deleted.ts'
import { destinationsOf } from '../../../folders/map/renames.ts'
import type { RestoreOptions } from '../../../folders/map/restore.ts'
import type { RestoreStep } from '../../../folders/map/restore-types.ts'
import type { Dot, Entry, Version } from '../../../folders/map/types.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { planUndo } from '../../../folders/snapshots/undo.ts'

/** What to restore, and to which time or snapshot. */
export interface RestoreTarget extends ChangeOptions, Pick<RestoreOptions, 'deletedOnly' | 'undo'> {
  /** The path to restore, split at its slashes. Empty for the whole folder. */
  names: string[]
  /** Ignored with `snapshot`. */
  atMs: number
  snapshot?: string | undefined
  /** The version that the file is to get. `atMs` is then ignored. */
  entry?: Entry | undefined
  /** With the snapshot of a mass change (such as the deletion of many files): undo only that change. */
  affectedOnly?: boolean | undefined
  signal: AbortSignal
}

/** The options of `FolderState.restore`. `kept` lists the paths that undoing a mass change leaves as they are. */
type Restoring = RestoreOptions & ChangeOptions & { kept?: string[] }

export async function optionsOf(folders: AllFolders, folder: OpenFolder, request: RestoreTarget): Promise<Restoring> {
  const { snapshot, entry, protectsRules, signal } = request
  if (entry) return { entry, protectsRules, signal }

  return snapshot === undefined
    ? await optionsForTime(folders, folder, request)
    : await optionsForSnapshot(folder, snapshot, request)
}

async function optionsForSnapshot(
  folder: OpenFolder,
  label: string,
  { names, affectedOnly, deletedOnly, protectsRules, signal }: RestoreTarget,
): Promise<Restoring> {
  const snapshot = await folder.kept.snapshots.open(label, { signal })
  const source = snapshot.top
  if (affectedOnly && snapshot.kind !== 'massChange')
    throw new FoldersError('SNAPSHOT_INVALID', `the snapshot '${label}' does not belong to a mass change`)

  const all = (await folder.kept.snapshots.list()).map((entry) => entry.snapshot)
  const { nodes, state } = folder.state
  const isUndo = affectedOnly && snapshot.kind === 'massChange'
  const undoPlan = isUndo ? await planUndo({ nodes, top: state.top }, snapshot, all) : undefined

  // `moves` maps paths in the snapshot to where they are now. The user must name the present path. For example, after a
  // move of `a` to `b/c`, restoring `a` is refused. Restoring `b` or `b/c` works, although the snapshot has neither.
  const path = names.join('/')
  const isAtOrBelowPath = (other: string): boolean => other === path || other.startsWith(`${path}/`)
  const hasMoveTarget = undoPlan?.moves.values().some(isAtOrBelowPath)
  if (!hasMoveTarget && undoPlan?.moves.has(path))
    throw new FoldersError(
      'FOLDER_PATH_UNKNOWN',
      `'${path}' has been moved; restore '${undoPlan.moves.get(path)}' instead`,
    )

  const mustExist = names.length > 0 && !hasMoveTarget
  if (mustExist && !(await nodes.shownAt(source, names)))
    throw new FoldersError('FOLDER_PATH_UNKNOWN', `the snapshot '${label}' has nothing at '${path}'`)

  // `undoPlan` adds the options that limit the restore to the mass change, such as `allows`.
  const restoreOptions = { source, ...undoPlan, deletedOnly, protectsRules, signal }
  return deletedOnly ? await withoutMoved(folder, names, restoreOptions) : restoreOptions
}

/** Limits a restore from a snapshot, so that it makes no second copy of a file that was only moved. */
async function withoutMoved({ state }: OpenFolder, names: readonly string[], options: Restoring): Promise<Restoring> {
  const { allows = () => true } = options

  const returning = new Map<string, readonly Entry[]>()
  const collect = (step: RestoreStep): boolean => {
    returning.set(step.path, step.coming)
    return allows(step)
  }
  await state.restore(names, 0, { ...options, dryRun: true, allows: collect })

  const moves = await intactMoves({ nodes: state.nodes, top: state.state.top }, returning)
  return { ...options, allows: (step) => !moves.has(step.path) && allows(step) }
}

async function optionsForTime(
  folders: AllFolders,
  folder: OpenFolder,
  { names, atMs, deletedOnly, undo, protectsRules, signal }: RestoreTarget,
): Promise<Restoring> {
  // The states that the folder's holders saw at that time. They override a history that contradicts them.
  const evidence = await folders.history.evidence(folder, atMs, { signal })
  const restoreOptions = { deletedOnly, undo, protectsRules, evidence, keepMs: folder.retention.keepMs, signal }
  if (!deletedOnly) return restoreOptions

  const renamed = await renamedSince(folder, names, atMs, restoreOptions)
  return { ...restoreOptions, allows: ({ path }) => !renamed.has(path) }
}

/** The paths that seem to have been deleted since `atMs`, but whose files were only renamed. */
async function renamedSince(
  { state }: OpenFolder,
  names: readonly string[],
  atMs: number,
  restoreOptions: RestoreOptions,
): Promise<Set<string>> {
  // Collect the files that would be restored, each with the write (`by`) that removed it from its path. Only an
  // earlier version of a file has that field.
  const departures: { path: string; by: Dot; atMs: number }[] = []
  const collectDepartures = ({ path, coming }: RestoreStep): boolean => {
    for (const { by, untilMs } of coming as Version[]) {
      if (by) departures.push({ path, by, atMs: untilMs })
    }
    return true
  }
  await state.restore(names, atMs, { ...restoreOptions, dryRun: true, allows: collectDepartures })

  // Those that have a destination were renamed.
  const found = await destinationsOf(state.nodes, state.state.top, departures)
  return new Set(found.keys().map(({ path }) => path))
}

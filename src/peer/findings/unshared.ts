// The findings about files in a directory or mount that have not been added to their folder, and so have no copy.
// Computing them queries no other machine, so `wait` and the monitor can do it often. Pure.
import type { MountInfo } from '../../api/mounts.ts'
import { leavesFileBehind } from '../../folders/disk/reports.ts'
import type { Finding } from './causes.ts'
import type { FolderCopies } from './folder-copies.ts'

export function unopenedFindings(folders: readonly { name: string; why: string }[]): Finding[] {
  return folders.map(({ name, why }) => ({ cause: 'unopened', folder: name, why }))
}

/** A mount whose number of staged changes is unknown is assumed to have some. */
export function mountFindings(mounts: readonly MountInfo[]): Finding[] {
  const found: Finding[] = []

  for (const mount of mounts) {
    const { name: folder, staged, stagedWhy, localIn, stranded } = mount
    if (stagedWhy) found.push({ cause: 'stuck', folder, mount })
    else if (staged !== 0) found.push({ cause: 'staged', folder, mount })

    if (localIn) found.push({ cause: stranded ? 'stranded' : 'ignored', folder, mount })
  }

  return found
}

export function diskFindings(folder: string, disk: NonNullable<FolderCopies['disk']>): Finding[] {
  const { state, why, failure, held, problems, localChanges: changes = [], pending } = disk
  const pathsOf = (all: readonly { path: string }[]): string[] => all.map(({ path }) => path)
  const found: Finding[] = []

  if (state === 'paused') found.push({ cause: 'paused', folder, why })
  if (failure !== undefined) found.push({ cause: 'failing', folder, why: failure })

  if (held) {
    // A file that only looks damaged, or that others have deleted or replaced, is not at risk: its content was shared
    // before.
    const isStranded = held.reasons.some(({ reason }) => reason === 'different' || reason === 'rolledBack')
    found.push({ cause: 'held', folder, files: held.files, paths: pathsOf(held.paths), isStranded })
  }

  if (problems[0]) {
    const details = { files: problems.length, paths: pathsOf(problems), why: problems[0].why }
    found.push({ cause: 'unshareable', folder, ...details, isStranded: problems.some(leavesFileBehind) })
  }

  if (changes.length > 0) {
    const isStranded = changes.some(({ change }) => change !== 'deleted')
    found.push({ cause: 'localChanges', folder, changes, isStranded })
  }

  if (pending) found.push({ cause: 'recent', folder, files: pending })
  return found
}

// The operations that take, list and remove a folder's snapshots. A mass change (many files deleted or rewritten at
// once) triggers an automatic snapshot. The logic and the permission checks are in src/folders/snapshots.

import type { PeerFolders } from '../../../api/operations.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { findListed } from '../../../folders/snapshots/labels.ts'
import { isMassChange, type Kept as NamedSnapshot } from '../../../folders/snapshots/snapshots.ts'
import type { FolderFilesDeps } from '../../ground/folders/files.ts'
import { lostFilesIn, shownSnapshot } from '../../ground/folders/snapshot-info.ts'
import { NodeError } from '../../home/errors.ts'
import { takeSnapshot } from './take-snapshot.ts'

type Deps = Pick<FolderFilesDeps, 'clock' | 'log' | 'operations' | 'needFolders'>
type Methods = Pick<PeerFolders, 'snapshot' | 'snapshots' | 'removeSnapshot' | 'dismiss'>

export function folderSnapshots(deps: Deps): Methods {
  const { operations } = deps

  return {
    snapshot: (name, label, { lockMs, ...options } = {}) =>
      operations.run(options, (signal) => takeSnapshot(deps, name, { label, lockMs, signal })),
    snapshots: (name, options = {}) => operations.stream(options, (signal) => listSnapshots(deps, name, signal)),
    removeSnapshot: (name, label, options = {}) =>
      operations.run(options, (signal) => removeSnapshots(deps, name, (all) => [findListed(all, label)], signal)),
    dismiss: (name, { snapshot, ...options } = {}) =>
      operations.run(options, (signal) => removeSnapshots(deps, name, (all) => toDismiss(all, snapshot), signal)),
  }
}

async function* listSnapshots({ needFolders, clock }: Deps, name: string, signal: AbortSignal) {
  using handle = await needFolders().read(name, signal)
  const { folder } = handle
  const { snapshots } = folder.kept

  // A view is a folder that is opened only for this read. It runs no workers that would keep it up to date.
  if (folder.options.isView) await snapshots.refresh({ signal })
  const status = folder.options.isView ? undefined : await folder.replication.status({ signal })

  for (const snapshot of await snapshots.list()) {
    const lostFiles = status?.lost ? await lostFilesIn(folder, snapshot, { clock, signal }) : 0
    yield { ...shownSnapshot(snapshot), ...(lostFiles > 0 && { lostFiles }) }
  }
}

/** Removes the snapshots that `choose` picks from all of the folder's. */
async function removeSnapshots(
  { needFolders }: Deps,
  name: string,
  choose: (all: NamedSnapshot[]) => NamedSnapshot[],
  signal: AbortSignal,
): Promise<{ name: string; removed: string[] }> {
  const removeChosen = async (folder: OpenFolder) => {
    const { snapshots } = folder.kept
    const { options } = folder
    await snapshots.refresh({ signal })
    const chosen = choose(await snapshots.list())
    await snapshots.remove(chosen, { signal })
    return { name: options.name, removed: chosen.map((snapshot) => snapshot.name) }
  }

  // A read-only machine may still remove its own local reports of mass changes. Check whether only those are chosen.
  const openFolder = needFolders().get(name)
  if (openFolder?.access === 'read') {
    const chosen = choose(await openFolder.kept.snapshots.list())
    if (chosen.every((snapshot) => snapshot.isLocal)) return await removeChosen(openFolder)
  }

  return await needFolders().write(name, signal, removeChosen)
}

/** A mass change is dismissed by removing its snapshot. Without a label, all mass changes are. */
function toDismiss(all: NamedSnapshot[], label: string | undefined): NamedSnapshot[] {
  if (label === undefined) return all.filter(isMassChange)

  const chosen = findListed(all, label)
  if (isMassChange(chosen)) return [chosen]

  throw new NodeError('REQUEST_INVALID', `the snapshot '${label}' does not belong to a mass change`)
}

// `folder locks` lists the folders that have locked data on this machine, or the locked snapshots and states of one
// folder. Each snapshot and state has a label that can be passed to `folder restore`.
import type { LockedFolderInfo } from '../../../api/folder-snapshots.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import { timeOf } from '../../../core/units.ts'
import { folderLimits } from '../../../folders/limits.ts'
import { type LockedFolder, labelOfState } from '../../../folders/locks/locked-folder.ts'
import type { FolderFilesDeps } from '../../ground/folders/files.ts'
import { type LockedDeps, lockedFolders, lockedHere } from '../../ground/folders/locked.ts'
import { shownSnapshot } from '../../ground/folders/snapshot-info.ts'

export function folderLocks({
  operations,
  needOnline,
  store,
}: LockedDeps & Pick<FolderFilesDeps, 'operations'>): PeerFolders['locks'] {
  return (name, options = {}) =>
    operations.stream(options, async function* (signal) {
      const { components } = needOnline()
      const all = lockedHere(components)
      if (name === undefined) return yield* all

      for (const folder of lockedFolders(components, store, name, { signal }))
        yield { ...all.find(({ id }) => id === folder.id)!, ...(await detailsOf(folder)) }
    })
}

async function detailsOf(folder: LockedFolder): Promise<Pick<LockedFolderInfo, 'snapshots' | 'states'>> {
  const states: NonNullable<LockedFolderInfo['states']> = []
  for (const state of folder.states.slice(-folderLimits.lockedStatesListed)) {
    const top = (await folder.read(state))?.state.top
    const content = top && { files: top.files, size: top.bytes }
    states.push({ label: labelOfState(state), at: timeOf(state.seenMs), ...content })
  }

  const snapshots = (await folder.snapshots()).map((kept) => shownSnapshot({ ...kept, isLocal: false }))
  return { snapshots, states }
}

// `folder locks` lists the folders that have locked data on this machine, or the locked snapshots and states of one
// folder. Each snapshot and state has a label that can be passed to `folder restore`.
import type { LockedFolderInfo } from '../../../api/folder-snapshots.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import { timeOf } from '../../../core/units.ts'
import { folderLimits } from '../../../folders/limits.ts'
import { type LockedFolder, labelOfState } from '../../../folders/locks/locked-folder.ts'
import type { FolderFilesDeps } from './files.ts'
import { type LockedDeps, lockedFolders, lockedHere } from './locked.ts'
import { shownSnapshot } from './snapshots.ts'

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
  for (const one of folder.states.slice(-folderLimits.lockedStatesListed)) {
    const top = (await folder.read(one))?.state.top
    states.push({ label: labelOfState(one), at: timeOf(one.seenMs), ...(top && { files: top.files, size: top.bytes }) })
  }
  return { snapshots: (await folder.snapshots()).map((one) => shownSnapshot({ ...one, isLocal: false })), states }
}

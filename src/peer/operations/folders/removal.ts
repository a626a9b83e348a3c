// The operation `remove`: ends a folder on all machines. It needs a confirmation unless every file is known to stay in
// some machine's directory.

import { option } from '../../../advice/option.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { advise } from '../../../base/suggestions.ts'
import { times } from '../../../core/times.ts'
import { counted, describeDuration } from '../../../core/units.ts'
import { type StoredOnly, storedOnlyFiles } from '../../../folders/open/stored-only.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { NodeError } from '../../home/errors.ts'
import type { FolderMethodDeps } from './method-deps.ts'

export function folderRemove(deps: FolderMethodDeps): PeerFolders['remove'] {
  const { clock, operations, needFolders } = deps

  return (name, { yes = false, dryRun = false, ...options } = {}) =>
    operations.run(options, async (signal) => {
      const folders = needFolders()
      await folders.requireUnambiguous(name, { signal })
      const openFolder = folders.get(name)
      if (openFolder) deps.mounts().requireNone(openFolder)

      if (dryRun || !yes) {
        await folders.requireRemovable(name, { signal })
        const loss = await lossOf({ folders, clock }, name, signal)

        if (dryRun) return { name, ...(loss && { loss }) }
        if (loss)
          throw new NodeError('CONFIRMATION_NEEDED', advise`${loss}; to remove the folder anyway, add ${option('yes')}`)
      }

      await folders.end(name, { signal })
      return { name }
    })
}

/** Says which files a removal deletes. Undefined if all are known to stay. */
async function lossOf(
  { folders, clock }: { folders: AllFolders; clock: Clock },
  name: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    using handle = await folders.read(name, signal)
    return lossText(name, await storedOnlyFiles(handle.folder, clock, { signal }))
  } catch (error) {
    signal.throwIfAborted()
    // The removal itself reports an unknown folder, or finishes one that was removed already.
    if (codeOf(error) === 'FOLDER_UNKNOWN') return undefined

    return `the files of ${name} cannot be listed now, and ${deletion('those that no machine has in a directory')}`
  }
}

function lossText(name: string, { files, unverified }: StoredOnly): string | undefined {
  if (files === 0) return undefined

  const subject = `${counted(files, 'file')} of ${name}`
  if (unverified.length === 0) return deletion(`${subject} that no machine has in a directory`)

  const doubt = `the directory on ${unverified.join(', ')} is offline, lean, partial or behind`
  return `${subject} may be in no directory, because ${doubt}; ${deletion('such files')}`
}

const deletion = (files: string): string => `${files} will be deleted for good after ${describeDuration(times.trashMs)}`

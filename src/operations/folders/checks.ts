// Scanning and reverting a folder's disk on request, and the results of its checks as the API shows them.
import type { FolderInfo } from '../../api/folders.ts'
import type { PeerFolders } from '../../api/operations.ts'
import type { OpenFolder } from '../../folders/open-folder.ts'
import type { DiskStatus, Loss } from '../../folders/types.ts'
import { NodeError } from '../../home/errors.ts'
import type { FolderFilesDeps } from './files.ts'
import { withDirectory } from './local-options.ts'

export function folderChecks(
  { operations, needFolders }: FolderFilesDeps,
  statusOf: (folder: OpenFolder, signal: AbortSignal) => Promise<FolderInfo>,
): Pick<PeerFolders, 'scan' | 'revert'> {
  return {
    scan: (name, { quick = false, ...options } = {}) =>
      operations.run(options, async (signal) => {
        const folder = withDirectory(needFolders().need(name))
        await folder.disk.scan({ rehash: !quick, signal })
        return await statusOf(folder, signal)
      }),
    revert: (name, options = {}) =>
      operations.run(options, async (signal) => {
        const { disk, options: opened } = needFolders().need(name)
        if (opened.mode !== 'receive' || !disk.revert)
          throw new NodeError(
            'REQUEST_INVALID',
            `'${name}' is not receive-only here; 'potluck folder restore' undoes changes that were shared`,
          )
        return { name: opened.name, ...(await disk.revert({ signal })) }
      }),
  }
}

const explanations: Record<Loss, string> = {
  'early date': 'its date is before 1970, and other machines get 1970-01-01',
  'special mode': 'its setuid, setgid or sticky bit is not shared',
  'hard links': 'it has hard links, and is a separate file on other machines',
  'local attributes': 'its extended attributes or ACL stay on this machine',
  date: 'this disk cannot store its date',
  mode: 'its permissions could not be set here',
  owner: 'the new version could not be given the previous owner',
  group: 'the new version could not be given the previous group',
  'extended attributes': 'the new version could not be given the previous extended attributes',
  journal:
    'database journals are not written; its commits arrive when the machine that has the database closes it or updates potluck',
}

export function shownChecks({
  warnings = [],
  localChanges = [],
  volumes = [],
  scannedAtMs,
  rehashedAtMs,
}: DiskStatus): Pick<FolderInfo, 'warnings' | 'localChanges' | 'fileSystems' | 'lastScan' | 'lastRehash'> {
  const iso = (atMs: number | undefined): string | null => (atMs === undefined ? null : new Date(atMs).toISOString())
  return {
    warnings: warnings.map(({ path, losses }) => ({
      path,
      losses: [...losses],
      why: losses.map((loss) => explanations[loss]).join('; '),
    })),
    localChanges: [...localChanges],
    fileSystems: [...volumes],
    lastScan: iso(scannedAtMs),
    lastRehash: iso(rehashedAtMs),
  }
}

// Adds mounts to a peer's status, problems and risk report. Staged changes have no copy, and a mount whose number of
// staged changes is unknown is assumed to have some.
import * as commands from '../../advice/commands.ts'
import type { FolderInfo } from '../../api/folders.ts'
import type { MountInfo } from '../../api/mounts.ts'
import type { RiskFinding } from '../../api/risk.ts'
import type { PeerId } from '../../core/peer.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { inFolder, type Problem } from '../health/problems/problem.ts'
import { RiskTally } from '../health/risk/decide.ts'
import { levels } from '../health/risk/exposure.ts'
import { filesBelow } from './mount-point.ts'
import type { MountRow } from './rows.ts'
import { stagedAdvice, stagedIn, strandedAdvice, strandedIn } from './text.ts'

const hasStaged = ({ staged }: MountInfo): boolean => staged !== 0

export function folderWithMounts(folder: FolderInfo, mounts: MountInfo[]): FolderInfo {
  if (!mounts.some(hasStaged)) return mounts.length > 0 ? { ...folder, mounts } : folder
  const { state, replication } = folder
  const why = 'changes in a mount are not shared yet'
  return {
    ...folder,
    mounts,
    ...(state !== 'paused' && { state: 'syncing', why: folder.why ?? why }),
    ...(replication?.state === 'safe' && { replication: { ...replication, state: 'copying', why } }),
  }
}

export function mountProblems({ row, info }: { row: MountRow; info: MountInfo }, peer: PeerId | undefined): Problem[] {
  const stranded = { what: strandedIn(info), mend: strandedAdvice(info) }
  const folder = { name: info.name, isPrivate: isPrivateId(row.folderId) }
  const text = inFolder(folder, stranded, (it) => `some files in a mount of ${it} have no copy`)
  return [
    ...ofState({ row, info }, peer),
    ...(info.stranded ? [{ id: `mount/${row.id}/local`, kind: 'mount', peer, ...text } as const] : []),
  ]
}

/** Reports the files that exist only in a mount, such as ignored ones, as lost with this machine. */
export async function localRisks(mounts: readonly MountInfo[]): Promise<RiskFinding[]> {
  const all: RiskFinding[] = []
  for (const { name: folder, localIn } of mounts) {
    const tally = new RiskTally('unshareable')
    for await (const path of localIn ? filesBelow(localIn) : []) tally.add({ level: levels.loss, obstacles: [] }, path)
    all.push(
      ...tally.findings.map((one) => ({
        ...one,
        folder,
        why: `they are ignored or incomplete, and only in ${localIn}`,
      })),
    )
  }
  return all
}

function ofState({ row, info }: { row: MountRow; info: MountInfo }, peer: PeerId | undefined): Problem[] {
  const { name, path, state, why, stagedWhy } = info
  if (state !== 'failed' && (state === 'mounting' || !stagedWhy)) return []
  const details = stagedWhy
    ? { what: stagedIn(info), mend: stagedAdvice(info) }
    : {
        what: `the folder ${name} cannot be mounted at ${path}: ${why}`,
        mend: `'${info.readOnly ? commands.mountReadOnly(name, path) : commands.mount(name, path)}' tries again now, and '${commands.unmount(path)}' removes the mount`,
      }
  const summary = (it: string): string =>
    stagedWhy ? `changes in a mount of ${it} cannot be shared` : `${it} cannot be mounted`
  return [
    {
      id: `mount/${row.id}`,
      kind: 'mount',
      finding: stagedWhy ? { cause: 'stuck', folder: name } : undefined,
      peer,
      ...inFolder({ name, isPrivate: isPrivateId(row.folderId) }, details, summary),
    },
  ]
}

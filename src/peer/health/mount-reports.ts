// Adds mounts to a peer's status, problems and risk report. *Staged* changes are written but not yet shared, so they
// have no copy. A mount whose number of staged changes is unknown is assumed to have some. *Stranded* files are
// those that stay on this machine although no ignore rule excludes them, such as incomplete ones.
import * as commands from '../../advice/commands.ts'
import type { FolderInfo } from '../../api/folders.ts'
import type { MountInfo } from '../../api/mounts.ts'
import type { RiskFinding } from '../../api/risk.ts'
import type { PeerId } from '../../core/peer.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { filesBelow } from '../mounts/mount-point.ts'
import type { MountRow } from '../mounts/rows.ts'
import { stagedAdvice, stagedIn, strandedAdvice, strandedIn } from '../mounts/text.ts'
import { inFolder, type Problem } from './problems/problem.ts'
import { RiskTally } from './risk/decide.ts'
import { levels } from './risk/exposure.ts'

const hasStaged = ({ staged }: MountInfo): boolean => staged !== 0

export function folderWithMounts(folder: FolderInfo, mounts: MountInfo[]): FolderInfo {
  if (mounts.length === 0) return folder
  if (!mounts.some(hasStaged)) return { ...folder, mounts }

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
  const problems = stateProblems({ row, info }, peer)
  if (!info.stranded) return problems

  const details = { what: strandedIn(info), mend: strandedAdvice(info) }
  const folder = { name: info.name, isPrivate: isPrivateId(row.folderId) }
  const text = inFolder(folder, details, (subject) => `some files in a mount of ${subject} have no copy`)

  return [...problems, { id: `mount/${row.id}/local`, kind: 'mount', peer, ...text }]
}

/** Reports the files that exist only in a mount, such as ignored ones, as lost with this machine. */
export async function localRisks(mounts: readonly MountInfo[]): Promise<RiskFinding[]> {
  const findings: RiskFinding[] = []
  for (const { name: folder, localIn } of mounts) {
    if (!localIn) continue

    const tally = new RiskTally('unshareable')
    for await (const path of filesBelow(localIn)) tally.add({ level: levels.loss, obstacles: [] }, path)

    const why = `they are ignored or incomplete, and only in ${localIn}`
    for (const finding of tally.findings) findings.push({ ...finding, folder, why })
  }

  return findings
}

function stateProblems({ row, info }: { row: MountRow; info: MountInfo }, peer: PeerId | undefined): Problem[] {
  const { name, path, state, why, stagedWhy } = info
  const id = `mount/${row.id}`
  const folder = { name, isPrivate: isPrivateId(row.folderId) }

  if (stagedWhy && state !== 'mounting') {
    const details = { what: stagedIn(info), mend: stagedAdvice(info) }
    const text = inFolder(folder, details, (subject) => `changes in a mount of ${subject} cannot be shared`)
    return [{ id, kind: 'mount', finding: { cause: 'stuck', folder: name }, peer, ...text }]
  }
  if (state !== 'failed') return []

  const retry = info.readOnly ? commands.mountReadOnly(name, path) : commands.mount(name, path)
  const details = {
    what: `the folder ${name} cannot be mounted at ${path}: ${why}`,
    mend: `'${retry}' tries again now, and '${commands.unmount(path)}' removes the mount`,
  }
  const text = inFolder(folder, details, (subject) => `${subject} cannot be mounted`)
  return [{ id, kind: 'mount', finding: undefined, peer, ...text }]
}

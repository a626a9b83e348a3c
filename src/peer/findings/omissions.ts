// Describes the changes that barrier.ts could not commit to their folders, with the reason and, where known, the paths.
// Files that users do not expect to be shared, such as ignored files and sockets, are not reported.
import * as commands from '../../advice/commands.ts'
import type { FindingInfo } from '../../api/findings.ts'
import { counted } from '../../core/units.ts'
import { namesText } from '../ground/folders/recovered-text.ts'
import { stagedText } from '../mounts/text.ts'
import { type Finding, levelOf } from './causes.ts'

export function omissionsOf(findings: readonly Finding[]): FindingInfo[] {
  const omissions: FindingInfo[] = []

  for (const finding of findings) {
    const { cause, folder } = finding
    const text = textOf(finding)
    if (text === undefined || folder === undefined) continue

    const message = `${folder}: ${text}`
    omissions.push({ cause, level: levelOf(finding), subject: 'changes', loss: 'machine', folder, message })
  }

  return omissions
}

const files = (paths: readonly string[], count = paths.length): string =>
  counted(count, 'file') + namesText(paths, count)

function textOf(finding: Finding): string | undefined {
  switch (finding.cause) {
    case 'staged':
    case 'stuck': {
      const { mount } = finding
      const advice = mount.open > 0 ? '; close the programs that write there' : ''
      return `in the mount at ${mount.path}, ${stagedText(mount)}${advice}`
    }
    case 'stranded':
      return `${files(finding.mount.stranded!)} in the mount at ${finding.mount.path} cannot be shared`
    case 'unopened':
    case 'failing':
    case 'paused':
      return `its latest changes may not be shared: ${finding.why}`
    case 'held':
      return `${files(finding.paths, finding.files)} must wait for '${commands.folderAccept()}' or 'revert'`
    case 'unshareable':
      return finding.isStranded ? `${files(finding.paths, finding.files)} cannot be shared: ${finding.why}` : undefined
    case 'localChanges':
      return `${files(finding.changes.map(({ path }) => path))} changed in a receive-only directory`
    case 'recent':
      return `${counted(finding.files, 'file')} kept changing during the scan`
    default:
      return undefined
  }
}

// Turns the status of a folder's directory into the reasons for which `wait` is not done with it.
import type { WaitReason } from '../../../api/wait.ts'
import type { DiskStatus } from '../../../folders/types.ts'
import { diskFindings } from '../../findings/unshared.ts'
import { waitReasonsOf } from '../findings/views.ts'
import { failureOf } from './decide.ts'

/** The reasons to wait for a directory: the scan or write in progress, or else its findings. */
export function diskReasons(disk: DiskStatus, folder: string): WaitReason[] {
  // The findings are in order of importance: a pause or a failure first, then the changes held for a decision.
  const reasons = waitReasonsOf(diskFindings(folder, disk))
  const { files, bytes, cause, why } = disk.missing

  const hasStopped = disk.state === 'paused' || disk.failure !== undefined
  if (hasStopped) return reasons.slice(0, 1)
  if (disk.state === 'scanning') return [{ kind: 'scanning' }]
  if (disk.isWriting && disk.writeError !== undefined) return [failureOf(disk.writeError)]
  if (disk.isWriting) return [{ kind: 'writing', files, bytes }]

  // The held changes stay first. Files that could not be written come next, before all other findings.
  if (cause) {
    const kind = cause === 'full' ? 'full' : 'unwritten'
    const afterHeldChanges = disk.held ? 1 : 0
    reasons.splice(afterHeldChanges, 0, { kind, files, bytes, why })
  }

  const { deselecting } = disk
  if (deselecting) reasons.push({ kind: 'deselecting', files: deselecting.files, bytes: deselecting.bytes })

  return reasons
}

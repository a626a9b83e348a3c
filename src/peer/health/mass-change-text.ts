// The sentences with which `folder status`, `status` and `doctor` report a mass change: many of a folder's files were
// deleted or rewritten in a short time, as by ransomware. No program parses these sentences.
import * as commands from '../../advice/commands.ts'
import type { MassChange } from '../../api/folder-snapshots.ts'
import type { Trouble } from '../../core/member.ts'

export function massChangeText(name: string, change: MassChange): Trouble {
  const { files, deleted, rewritten, machine, at, undo, snapshot } = change
  const where = machine === '' ? '' : ` on ${machine}`
  // The Swedish locale formats the local time as `2026-05-01 10:30:00`.
  const when = new Date(at).toLocaleString('sv')

  return {
    what: `mass change in ${name}: ${deleted + rewritten} of ${files} files were ${verbOf(change)}${where}, from ${when}`,
    mend: `'${undo}' undoes it; if it was intended, '${commands.folderDismiss(name, snapshot)}' dismisses this warning`,
  }
}

function verbOf({ deleted, rewritten, deletedOnly }: MassChange): string {
  if (deleted === 0) return 'rewritten'
  if (deletedOnly && rewritten === 0) return 'deleted'
  return 'deleted or replaced'
}

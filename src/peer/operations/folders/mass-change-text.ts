// The sentences with which `folder status`, `status` and `doctor` report a mass change: many of a folder's files were
// deleted or rewritten in a short time, as by ransomware. No program parses these sentences.
import * as commands from '../../../advice/commands.ts'
import type { MassChange } from '../../../api/folder-snapshots.ts'
import type { Trouble } from '../../../core/member.ts'

export function massChangeText(
  name: string,
  { files, deleted, rewritten, machine, at, undo, deletedOnly, snapshot }: MassChange,
): Trouble {
  const verb = deleted === 0 ? 'rewritten' : deletedOnly && rewritten === 0 ? 'deleted' : 'deleted or replaced'
  const where = machine === '' ? '' : ` on ${machine}`
  return {
    what: `mass change in ${name}: ${deleted + rewritten} of ${files} files were ${verb}${where}, from ${new Date(at).toLocaleString('sv')}`,
    mend: `'${undo}' undoes it; if it was intended, '${commands.folderDismiss(name, snapshot)}' dismisses this warning`,
  }
}

// What commands and errors say about private folders that this machine cannot read.
// hidden.ts finds them.
import * as commands from '../../../advice/commands.ts'
import type { HiddenFolder } from '../../../api/folder-access.ts'
import { advise, type Sentence } from '../../../base/suggestions.ts'
import { counted } from '../../../core/units.ts'

export function accessAdvice(hidden: readonly HiddenFolder[], name = 'NAME'): Sentence {
  const writers = [...new Set(hidden.flatMap((folder) => folder.writers))].join(' or ')
  if (writers === '') return advise`run '${commands.kitRestore()}', since no machine is left that can grant access`
  if (hidden.every(({ granted }) => granted)) return `wait until this machine has reached ${writers}`
  return advise`run '${commands.folderGrant(name, 'MACHINE')}' on ${writers}, with the name of this machine`
}

export const possibleNamesake = (name: string, hidden: readonly HiddenFolder[]): Sentence =>
  advise`the cluster has a private folder that this machine cannot read, which may be '${name}'. To get it, first ${accessAdvice(hidden, name)}`

export const hiddenText = (hidden: readonly HiddenFolder[]): string =>
  `the cluster has ${counted(hidden.length, 'private folder')} that this machine cannot read; for access, ${accessAdvice(hidden)}`

// Finds another name for a folder whose own name is taken by an unrelated folder. The new name ends in the name
// of the machine that shared the folder, and in a number if that is taken too.
import type { Abortable } from '../../base/abort.ts'
import { limits } from '../../core/limits.ts'
import { writerPrefix } from '../map/entries.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { Defined, Definition } from './definitions.ts'
import type { FoldersDeps } from './folders-deps.ts'
import { isWithdrawn } from './withdrawn.ts'

/** False if a name has no definition, or only that of a folder which has ended. */
export const namesFolder = (definition: Definition | undefined): definition is Definition => Boolean(definition?.ids[0])

interface FreeNameDeps {
  deps: Pick<FoldersDeps, 'records' | 'table' | 'isName'>
  folders: { get(name: string): OpenFolder | undefined }
}

/** The first variant of `name` that is unused, or that already belongs to the folder `id`. */
export async function freeName(
  { deps, folders }: FreeNameDeps,
  name: string,
  { id, origin }: Pick<Defined, 'id' | 'origin'>,
  options: Abortable,
): Promise<string> {
  for (let number = 1; ; number++) {
    const candidate = distinctName(name, origin?.machine ?? '', number)
    const taken = await deps.records.get(candidate, options)
    const isOwn = taken?.ids.includes(id)
    const isUsedHere = isWithdrawn(deps.table, candidate) || folders.get(candidate) !== undefined
    const isFree = !namesFolder(taken) && !isUsedHere
    if (isOwn) return candidate
    if (isFree && !(await deps.isName?.(candidate, options))) return candidate
  }
}

/** `photos-ben`, then `photos-ben-2`. The ending is valid in the name of an S3 bucket. Pure. */
export function distinctName(name: string, machine: string, number: number): string {
  const letters = writerPrefix(machine)
    .toLowerCase()
    .match(/[a-z\d]+/g) ?? ['machine']
  const counter = number > 1 ? `-${number}` : ''
  const ending = `-${letters.join('-')}${counter}`

  const stem = [...name]
  while (Buffer.byteLength(stem.join('') + ending) > limits.nameKeyBytesMax) stem.pop()
  return stem.join('') + ending
}

// Decides under which name new content goes into a directory. Only content counts: a phone reuses names and changes times. Pure.
import type { FolderEntry } from '../../api/folder-files.ts'
import type { PlacedFile } from '../../api/folder-uploads.ts'
import { nameBeside } from '../../folders/map/shown.ts'

export type Occupant = Pick<FolderEntry, 'type' | 'cid'>
type Contents = ReadonlyMap<string, Occupant>

export interface Arrival {
  name: string
  cid: string
  /** The same content under any name counts as this file. */
  anyName?: boolean | undefined
  /** Another file of this name is replaced. A directory never is. */
  replace?: boolean | undefined
}

export function placeArrival(
  contents: Contents,
  { name, cid, anyName, replace }: Arrival,
): { name: string; outcome: PlacedFile['outcome'] } {
  const equal = namesWith(contents, cid)
  if (equal.includes(name)) return { name, outcome: 'skipped' }
  const taken = contents.get(name)
  if (replace && taken?.type !== 'folder') return { name, outcome: taken ? 'replaced' : 'added' }
  const earlier = equal.find((other) => isNumbered(other, name)) ?? (anyName ? equal[0] : undefined)
  if (earlier !== undefined) return { name: earlier, outcome: 'skipped' }
  return taken ? { name: numberedName(name, contents), outcome: 'renamed' } : { name, outcome: 'added' }
}

/** The files that have this content. */
export function namesWith(contents: Contents, cid: string): string[] {
  const names: string[] = []
  for (const [name, entry] of contents) if (entry.cid === cid && entry.type === 'file') names.push(name)
  return names
}

/** The first free one of `image (2).jpg`, `image (3).jpg` and so on. */
export function numberedName(name: string, taken: { has(name: string): boolean }): string {
  for (let number = 2; ; number++) {
    const numbered = nameBeside(name, String(number))
    if (!taken.has(numbered)) return numbered
  }
}

function isNumbered(candidate: string, name: string): boolean {
  return [...candidate.matchAll(/\((\d+)\)/g)].some(([, number]) => nameBeside(name, number!) === candidate)
}

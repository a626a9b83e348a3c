// Chooses the name under which an uploaded file is stored in a directory. Duplicates are detected by content alone,
// because phones reuse names and change modification times. There is no I/O here.

import type { FolderEntry } from '../../../api/folder-files.ts'
import type { PlacedFile } from '../../../api/folder-uploads.ts'
import { foldedName } from '../../../content/files/write/names.ts'
import { nameBeside } from '../../../folders/map/conflict-names.ts'

type Occupant = Pick<FolderEntry, 'type' | 'cid'>
type Occupants = ReadonlyMap<string, Occupant>

/** For each listing, maps names with case and Unicode form normalized to their stored spelling. */
const spellings = new WeakMap<Occupants, Map<string, string>>()

/** A directory's entries plus those that one change adds. As on macOS, names ignore case and Unicode form. */
export class Contents {
  readonly #listed: Occupants
  readonly #added = new Map<string, Occupant>()
  readonly #addedSpellings = new Map<string, string>()

  constructor(listed: Occupants) {
    this.#listed = listed
  }

  /** The entry that has this name, with the spelling in which it is stored. An exact match is preferred. */
  find(wanted: string): (Occupant & { name: string }) | undefined {
    const name = this.#get(wanted) ? wanted : this.#spellingOf(foldedName(wanted))
    return name === undefined ? undefined : { ...this.#get(name)!, name }
  }

  add(name: string, occupant: Occupant): void {
    this.#added.set(name, occupant)
    this.#addedSpellings.set(foldedName(name), name)
  }

  /** The files that have this content. */
  namesWith(cid: string): string[] {
    return [...namesWith(this.#listed, cid).filter((name) => !this.#added.has(name)), ...namesWith(this.#added, cid)]
  }

  #get(name: string): Occupant | undefined {
    return this.#added.get(name) ?? this.#listed.get(name)
  }

  #spellingOf(folded: string): string | undefined {
    const listed = this.#listed

    if (!spellings.has(listed)) {
      const byFoldedName = new Map(listed.keys().map((name) => [foldedName(name), name]))
      spellings.set(listed, byFoldedName)
    }

    return spellings.get(listed)!.get(folded) ?? this.#addedSpellings.get(folded)
  }
}

export interface Arrival {
  name: string
  cid: string
  /** Skip the upload if the directory has the same content under any name. */
  anyName?: boolean | undefined
  /** Replace an existing file of this name. A directory is never replaced. */
  replace?: boolean | undefined
}

/** Decides whether an uploaded file is skipped as a duplicate, replaces a file, or is added, and under which name. */
export function placeArrival(
  contents: Contents,
  { name, cid, anyName, replace }: Arrival,
): { name: string; outcome: PlacedFile['outcome'] } {
  const sameContentNames = contents.namesWith(cid)
  const existingEntry = contents.find(name)
  if (existingEntry && sameContentNames.includes(existingEntry.name))
    return { name: existingEntry.name, outcome: 'skipped' }

  if (replace && !existingEntry) return { name, outcome: 'added' }
  if (replace && existingEntry && existingEntry.type !== 'folder')
    return { name: existingEntry.name, outcome: 'replaced' }

  const earlierUpload = sameContentNames.find((other) => isFormOf(other, name))
  if (earlierUpload !== undefined) return { name: earlierUpload, outcome: 'skipped' }
  if (anyName && sameContentNames.length > 0) return { name: sameContentNames[0]!, outcome: 'skipped' }

  return existingEntry ? { name: numberedName(name, contents), outcome: 'renamed' } : { name, outcome: 'added' }
}

/** The files that have this content. */
export function namesWith(contents: Occupants, cid: string): string[] {
  const names: string[] = []
  for (const [name, entry] of contents) {
    if (entry.cid === cid && entry.type === 'file') names.push(name)
  }

  return names
}

/** The first unused name among `image (2).jpg`, `image (3).jpg` and so on. */
export function numberedName(name: string, contents: Contents): string {
  for (let number = 2; ; number++) {
    const numbered = nameBeside(name, String(number))
    if (!contents.find(numbered)) return numbered
  }
}

/** Whether `candidate` is `name` or a numbered variant such as `image (2).jpg`, ignoring case and Unicode form. */
function isFormOf(candidate: string, name: string): boolean {
  const folded = foldedName(candidate)
  if (folded === foldedName(name)) return true

  // Try each number in parentheses that the candidate has.
  const numbers = [...candidate.matchAll(/\((\d+)\)/g)].map(([, number]) => number!)
  return numbers.some((number) => foldedName(nameBeside(name, number)) === folded)
}

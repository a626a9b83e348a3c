// Moves a guest's upload to a numbered name if a member has written something else under its name at the same time.
// Every release gives a contested name to the lowest CID (shown.ts), so the upload must leave the row in order to lose.
// The move is an ordinary rename: every release merges it, and a link to the upload follows it.
import type { Item } from '../types.ts'
import { nameBeside } from './conflict-names.ts'
import { isSameDot } from './entries.ts'
import { shownBelow } from './follow-renames.ts'
import type { Nodes } from './nodes.ts'
import { candidatesOf, hasConflict, isShown, type Shown } from './shown.ts'
import type { Move } from './stranded-additions.ts'
import type { Directory, Entry, Row } from './types.ts'

/** Format: the sticky bit marks an upload. Every form can store it, also for a directory, and no disk applies it. */
export const uploadModes = { file: 0o1644, folder: 0o1755 } as const

/** The moves that take uploads out of the conflicts that `now` has in the rows that differ from `before`. */
export async function movesOfUploads(
  nodes: Nodes,
  before: Directory | undefined,
  now: Directory | undefined,
  pathPrefix = '',
): Promise<Move[]> {
  if (!now?.copies) return []

  const moves: Move[][] = []
  for await (const rows of nodes.differencesIn(before?.names, now.names)) {
    for (const [name, rowBefore, row] of rows) {
      if (!row) continue

      const path = pathPrefix + name
      const uploads = await losingUploads(nodes, name, row)
      const freeNames = numberedNames(nodes, now, name)
      for (const { entries, below } of uploads) {
        const to = pathPrefix + (await freeNames.next()).value
        moves.push([{ path, to, entries }])
        for await (const [subpath, { live }] of shownBelow(nodes, below)) {
          moves.push([{ path: path + subpath, to: to + subpath, entries: live }])
        }
      }

      moves.push(await movesOfUploads(nodes, rowBefore?.below, row.below, `${path}/`))
    }
  }
  return moves.flat()
}

/** The row's uploads, if they conflict with something that is no upload. */
async function losingUploads(nodes: Nodes, name: string, row: Row): Promise<Shown[]> {
  if (!hasConflict(row)) return []

  const candidates = candidatesOf([name, row])
  const uploads: Shown[] = []
  for (const candidate of candidates) {
    const isUploaded = candidate.entries.every((entry) => isUpload(row, entry))
    if (isUploaded && (await hasOnlyUploads(nodes, candidate.below))) uploads.push(candidate)
  }
  return uploads.length < candidates.length ? uploads : []
}

async function hasOnlyUploads(nodes: Nodes, directory: Directory | undefined): Promise<boolean> {
  for await (const [, row] of shownBelow(nodes, directory)) {
    if (!row.live.every((entry) => isUpload(row, entry))) return false
  }
  return true
}

/** An edit keeps the mode, but makes the file a member's. */
function isUpload({ past }: Row, { dot, item }: Entry): boolean {
  return hasUploadMode(item) && !past.some(({ by }) => by && isSameDot(by, dot))
}

const hasUploadMode = (item: Item): boolean => item.type !== 'link' && item.mode === uploadModes[item.type]

/** The unused names among `image (2).jpg`, `image (3).jpg` and so on. */
async function* numberedNames(nodes: Nodes, directory: Directory, name: string): AsyncGenerator<string, never> {
  for (let number = 2; ; number++) {
    const numbered = nameBeside(name, String(number))
    if (!isShown(await nodes.row(directory.names, numbered))) yield numbered
  }
}

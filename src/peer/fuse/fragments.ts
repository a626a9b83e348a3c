// A fragment is an incomplete file: a write to it failed, or the mount stopped while a program was writing it. A
// fragment never replaces a complete file. It is renamed and kept on this machine, and the original path shows the
// earlier content again.
//
// A `Place` is a path that is open or changed in the mount. Its inode has three versions of the content: the current
// one, the one at the last flush (`saved`), and the one at the last successful close (`closed`). `failed` is set while
// the current one is incomplete.
import type { Clock } from '../../base/clock.ts'
import { nameBeside, timeInName } from '../../folders/map/conflict-names.ts'
import type { ContentReader } from './content-reader.ts'
import { type Content, newInode, type Place, setInode } from './inode.ts'
import type { Overlay } from './overlay.ts'
import { childOf, nameOf, parentOf } from './paths.ts'
import { readLimits } from './read-limits.ts'

/** Matches ` (incomplete, TIME).EXT` at the end of a path, and captures the extension. */
const fragmentSuffix = / \(incomplete, \d{4}-\d\d-\d\d \d\d\.\d\d\.\d\d\)(\.[^./]*)?$/

export const isFragment = (path: string): boolean => fragmentSuffix.test(path)

interface FragmentsDeps {
  clock: Clock
  overlay: Overlay
  contents: ContentReader
}

/** Renames the fragments that are no longer open, and passes the changed places to `onChanged`. */
export async function setFragmentsAside(
  { clock, overlay }: FragmentsDeps,
  onChanged: (places: Place[]) => void,
): Promise<void> {
  const isClosedFragment = ({ inode }: Place): boolean => inode?.failed !== undefined && inode.handles === 0

  for (const place of [...overlay.changed].filter(isClosedFragment)) {
    using heldPlaces = new DisposableStack()

    // Find a free name, by advancing the time in it by a second at each attempt.
    let atMs = clock.nowMs()
    let aside: Place
    do {
      aside = await overlay.hold(fragmentPath(place.path, atMs), heldPlaces)
      atMs += 1_000
    } while (aside.inode)

    // A program may have opened the file meanwhile.
    const isUsedByRequest = place.holds > 0
    if (!isClosedFragment(place) || isUsedByRequest) continue

    onChanged(moveFragment(overlay, place, aside))
  }
}

function fragmentPath(original: string, atMs: number): string {
  const name = nameBeside(nameOf(original), `incomplete, ${timeInName(atMs)}`)
  return childOf(parentOf(original), name)
}

/** Moves the fragment at `place` to `aside`, unless it is empty. Returns the places that have changes to record. */
function moveFragment(overlay: Overlay, place: Place, aside: Place): Place[] {
  const inode = place.inode!
  const { content, closed, closedMtimeMs = inode.mtimeMs } = inode

  const changed: Place[] = []
  if (content.sizeBytes > 0) {
    setInode(aside, newInode(inode, content))
    changed.push(aside)
  }

  // Go back to the last complete content: one that is still waiting to be shared, or else the folder's.
  const hasUnsharedVersion = closed !== undefined && place.changes > 0
  if (hasUnsharedVersion) {
    inode.content = closed
    inode.saved = closed
    inode.mtimeMs = closedMtimeMs
    inode.failed = undefined
    inode.isTouched = false
    changed.push(place)
  } else {
    overlay.revert(place)
  }
  return changed
}

/**
 * Removes the fragments that a successful retry has made redundant: a complete file is about to be shared at the
 * fragment's original path, and begins with all of the fragment's bytes.
 */
export async function dropRepeated(
  { overlay, contents }: FragmentsDeps,
  fragments: Iterable<string>,
  onChanged: (places: Place[]) => void,
): Promise<void> {
  for (const path of [...fragments].filter(isFragment)) {
    const originalPath = path.replace(fragmentSuffix, '$1')
    const completeContent = unsharedContentOf(overlay.placeAt(originalPath))
    if (!completeContent) continue

    using heldPlaces = new DisposableStack()
    const place = await overlay.hold(path, heldPlaces)
    const fragmentContent = place.inode?.content
    if (!fragmentContent) continue

    const isRepeated = await startsWith(contents, completeContent, fragmentContent).catch(() => false)
    if (!isRepeated) continue

    // A program may have changed or opened the fragment during the comparison.
    if (place.inode?.content !== fragmentContent || place.inode.handles > 0) continue

    setInode(place, undefined)
    onChanged([place])
  }
}

/** The complete content that is waiting to be shared at a place, unless the folder already has these bytes. */
function unsharedContentOf(place: Place | undefined): Content | undefined {
  const hasUnsharedChanges = place !== undefined && place.changes > 0
  if (!hasUnsharedChanges) return undefined

  const closed = place.inode?.closed
  const isInFolderAlready = Boolean(closed?.stored)
  return isInFolderAlready ? undefined : closed
}

async function startsWith(contents: ContentReader, whole: Content, part: Content): Promise<boolean> {
  for (let at = 0; at < part.sizeBytes; at += readLimits.chunkBytes) {
    const bytes = await contents.bytes(part, at, readLimits.chunkBytes)
    if (Buffer.compare(bytes, await contents.bytes(whole, at, bytes.byteLength)) !== 0) return false
  }
  return true
}

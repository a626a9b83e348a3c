// Turns the renames in an update of a followed directory into moves. A file that the update would put into the trash is
// moved to a path where the update needs its content. All such files are *parked* first, so that swaps and cycles work.
// A parked file has its content's key in its name, and so the update after a crash finds it again.
import { dirname, join } from 'node:path'
import type { CID } from 'multiformats/cid'
import { useFallback } from '../../../../base/failures.ts'
import {
  describe,
  makeFolders,
  moveNew,
  readFolder,
  removeFolder,
  rename,
} from '../../../../content/files/system/disk.ts'
import { linksBesidesPieces } from '../../../../content/files/write/leaf-groups.ts'
import type { MissingEntry } from '../../../../content/files/write/missing.ts'
import { ownMarkAt } from '../../../../content/files/write/own-file.ts'
import { followDirectory } from '../../../../content/files/write/temporary.ts'
import { codecs, sha256Text } from '../../../../core/block.ts'
import { type Change, entriesOf, type MoveSource, refusalOf, type Versions } from './plan.ts'

/** Files are parked in directories of this size, since large ones are slow on FAT. */
const filesPerBatch = 1_000

const parkingOf = (top: string): string => join(top, followDirectory, 'moving')
const keyOf = (cid: CID): string => sha256Text(cid.toString(), 'hex').slice(0, 32)

/** Gives a `source` to each change that can be a move. It writes nothing. */
export async function withMoves(versions: Versions, changes: readonly Change[]): Promise<readonly Change[]> {
  const candidates = await candidatesOf(versions.top, changes)
  if (candidates.size === 0) return changes

  const { content, signal, nameKeyOf } = versions
  const usedPaths = new Set<string>()

  // Fetch the new directories together, instead of node by node.
  const nodes = changes.flatMap(({ after }) => (after && after.cid.code !== codecs.raw ? [after.cid] : []))
  await content.fetchAll?.(nodes, { signal, linksOf: linksBesidesPieces })

  const sourceOf = async (cid: CID): Promise<MoveSource | undefined> => {
    const paths = candidates.get(keyOf(cid)) ?? []

    for (let path = paths.pop(); path !== undefined; path = paths.pop()) {
      if (usedPaths.has(path)) continue

      // What cannot be read is downloaded instead.
      const mark = await ownMarkAt(content, path, [{ cid }], { signal }).catch(useFallback)
      if (mark === undefined) continue

      usedPaths.add(path)
      return { path, mark }
    }
    return undefined
  }

  /** A new directory that receives a moved file becomes one change for itself, and those for its entries. */
  const split = async (change: Change): Promise<Change[]> => {
    signal.throwIfAborted()
    if (!change.after) return [change]

    const source = await sourceOf(change.after.cid)
    if (source) return [{ ...change, source }]

    const parts: Change[][] = []
    const leftOut: MissingEntry[] = []
    const takenKeys = new Set<string>()
    for (const [name, after] of await entriesOf(content, change.after.cid, signal)) {
      const names = [...change.names, name]
      const reason = (await refusalOf(versions, name)) ?? (takenKeys.has(nameKeyOf(name)) ? 'twin' : undefined)
      takenKeys.add(nameKeyOf(name))

      if (reason) leftOut.push({ path: join(versions.top, ...names), reason })
      else parts.push(await split({ names, before: [], after }))
    }

    const hasMove = parts.some(([first]) => first!.source ?? first!.isBareDirectory)
    if (!hasMove) return [change]

    for (const entry of leftOut) versions.missing.add(entry)
    return [{ ...change, isBareDirectory: true }, ...parts.flat()]
  }

  const parts: Change[][] = []
  for (const change of changes) parts.push(await split(change))
  return parts.flat()
}

/** The paths of the files that may be moved, by the key of the content that they should have. */
async function candidatesOf(top: string, changes: readonly Change[]): Promise<Map<string, string[]>> {
  const candidates = new Map<string, string[]>()
  const add = (key: string, path: string): void => {
    if (!candidates.has(key)) candidates.set(key, [])
    candidates.get(key)!.push(path)
  }

  for (const { names, before } of changes) {
    for (const cid of before) add(keyOf(cid), join(top, ...names))
  }
  for (const batch of await batchesIn(top)) {
    const directory = join(parkingOf(top), batch)
    for (const { name } of (await readFolder(directory)).entries) add(name.split('.')[0]!, join(directory, name))
  }
  return candidates
}

async function batchesIn(top: string): Promise<string[]> {
  if (!(await describe(parkingOf(top)))) return []

  const { entries } = await readFolder(parkingOf(top))
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => name)
}

/** Parks the sources, and returns their new paths. One that was edited since it was verified stays, and has none. */
export async function parkSources(
  { top, content, signal }: Versions,
  changes: readonly Change[],
  nowMs: number,
): Promise<Map<Change, string>> {
  const parked = new Map<Change, string>()

  for (const change of changes) {
    const { source, after } = change
    if (!source || !after) continue

    // Some disks change the mark of an untouched file.
    signal.throwIfAborted()
    const claims = [{ cid: after.cid, mark: source.mark }]
    if ((await ownMarkAt(content, source.path, claims, { signal })) === undefined) continue

    const batch = `moved-${Math.floor(nowMs)}-${Math.floor(parked.size / filesPerBatch)}`
    const path = join(parkingOf(top), batch, `${keyOf(after.cid)}.${parked.size}`)
    await makeFolders(dirname(path))
    if (await moveNew(source.path, path)) parked.set(change, path)
  }
  return parked
}

/** A file is still parked if the owner has deleted it since an interrupted update. It goes to the trash. */
export async function clearParking(top: string, trash: string): Promise<void> {
  for (const batch of await batchesIn(top)) {
    const directory = join(parkingOf(top), batch)
    if (await removeFolder(directory)) continue

    await makeFolders(trash)
    await rename(directory, join(trash, batch))
  }
}

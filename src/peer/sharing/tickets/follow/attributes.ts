// Gives the entries of a followed directory the modes and times (*attributes*) that the link's owner has changed. These
// are outside the DAG. The owner gives each directory a *stamp* that changes with anything below it, and a table has
// what the owner last said about each path. So only the directories on the way to a change are visited.
import { join } from 'node:path'
import type { CID } from 'multiformats/cid'
import { useFallback } from '../../../../base/failures.ts'
import { describe, type Stats, setAttributes } from '../../../../content/files/system/disk.ts'
import { ownMarkAt } from '../../../../content/files/write/own-file.ts'
import { sha256Text } from '../../../../core/block.ts'
import type { Table, TableOperation } from '../../../../core/ports.ts'
import type { StampedAttributes } from '../../../../folders/map/attributes.ts'
import type { GuestDownload } from '../guest/download.ts'
import { harmless } from '../guest/target.ts'
import { entriesOf, isReserved, type Versions } from './plan.ts'

interface AttributeDeps {
  versions: Versions
  download: GuestDownload
  table: Table
  /** The paths at which this update has put something. */
  placed: ReadonlySet<string>
  /** The paths that could not be written. They may lead to another entry. */
  skipped: ReadonlySet<string>
  /** Also visits the directories without a stamp. */
  repairs: boolean
}

interface Entry {
  names: readonly string[]
  cid: CID
  /** True if this update has put it there, or a directory above it. */
  isPlaced: boolean
}

const keyOf = (path: string): string => sha256Text(path, 'hex').slice(0, 32)

/** Call before the entries at these paths are deleted or replaced. */
export function forgetAttributes(table: Table, paths: readonly string[]): Promise<void> {
  return table.write(paths.map((path) => ({ delete: keyOf(path) })))
}

/** Returns how many entries it has changed in this directory and below. */
export async function followAttributes(deps: AttributeDeps, directory: Entry): Promise<number> {
  const { versions, download, table, placed, repairs } = deps
  const { top, content, signal } = versions
  const entries = await entriesOf(content, directory.cid, signal)
  const pathOf = (name: string): string => [...directory.names, name].join('/')
  const offered = await download.attributesOf(Array.from(entries.keys(), pathOf))

  const records: TableOperation[] = []
  let count = 0
  for (const [name, { cid }] of entries) {
    signal.throwIfAborted()
    const names = [...directory.names, name]
    const path = join(top, ...names)
    const attributes: StampedAttributes = offered.get(pathOf(name)) ?? {}
    const record = [attributes.mode, attributes.mtimeMs, attributes.stamp, keyOf(cid.toString())].join(' ')
    const earlier = table.get(keyOf(path))
    const earlierRecord = earlier && Buffer.from(earlier).toString()
    const isSame = earlierRecord === record
    if (isSame && !(repairs && attributes.stamp === undefined)) continue

    const stats = await describe(path).catch(useFallback)
    if (!stats || deps.skipped.has(path) || (names.length === 1 && (await isReserved(top, name)))) continue

    const entry = { names, cid, isPlaced: directory.isPlaced || placed.has(path) }
    if (stats.isDirectory()) count += await followAttributes(deps, entry)
    if (isSame) continue

    // A directory may be the follower's own, so it keeps its mode until the owner changes that.
    const hasNewMode = earlierRecord !== undefined && !earlierRecord.startsWith(`${attributes.mode} `)
    const isDue = stats.isDirectory() ? entry.isPlaced || hasNewMode : stats.isFile()
    if (isDue && (await adopt(versions, entry, stats, attributes))) count++
    records.push({ put: keyOf(path), value: Buffer.from(record) })
  }

  await table.write(records, { isDeferred: true })
  return count
}

/** Sets the attributes if they differ, unless the file is the follower's own or was edited. True if it has. */
async function adopt(
  { top, content, originals, signal }: Versions,
  { names, cid, isPlaced }: Entry,
  stats: Stats,
  offered: StampedAttributes,
): Promise<boolean> {
  const path = join(top, ...names)
  const { mode, mtimeMs } = harmless(offered, { isFolder: stats.isDirectory() })
  const hasMode = mode === undefined || mode === (stats.mode & 0o777)
  const hasTime = mtimeMs === undefined || Math.abs(mtimeMs - stats.mtimeMs) < 1
  if ((hasMode && hasTime) || originals.has(path)) return false

  const isOwners =
    isPlaced ||
    stats.isDirectory() ||
    (await ownMarkAt(content, path, [{ cid }], { signal }).catch(useFallback)) !== undefined
  if (isOwners) await setAttributes(path, { mode, mtimeMs })
  return isOwners
}

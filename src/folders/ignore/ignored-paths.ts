// Tells which local paths the synchronized directories ignore, without opening their folders. The saved rules and those
// on the disk both apply, since either may be the newer.

import { join, resolve, sep } from 'node:path'
import { platform } from '../../base/platform.ts'
import { describe, readSmall, realPath } from '../../content/files/system/disk.ts'
import { isWithin } from '../../content/files/write/names.ts'
import { limits } from '../../core/limits.ts'
import type { Table } from '../../core/ports.ts'
import { privateTables } from '../private/tables.ts'
import { openRows } from '../registry/open-rows.ts'
import { unreadableRules } from './in-force.ts'
import { type Ignores, ignoring, rulesText } from './left-out.ts'
import { MovedPaths } from './moved-paths.ts'
import { parseRules, ruleFileNames } from './patterns.ts'
import { ignoreRecordKey } from './records.ts'
import { readSyncthingRules, syncthingRulesName } from './syncthing.ts'

interface FolderDirectory {
  id: string
  name: string
  path: string
  isPrivate: boolean
  table: Table
}

/** The synchronized directories of this machine. `folders` is the table of this peer's folders. */
export function folderDirectories(folders: Table): FolderDirectory[] {
  const directories: FolderDirectory[] = []

  for (const table of [folders, ...privateTables(folders)]) {
    for (const { id, name, path } of openRows(table)) {
      if (path !== undefined) directories.push({ id, name, path, isPrivate: table !== folders, table })
    }
  }
  return directories
}

/**
 * Returns a test for absolute paths for each folder that overlaps `top`, which must be a real path. Throws FOLDER_PAUSED
 * for unreadable rules.
 */
export function ignoredPaths(folders: Table, top: string): Promise<Ignores[]> {
  const overlapping = folderDirectories(folders).filter(({ path }) => isWithin(top, path) || isWithin(path, top))
  return Promise.all(overlapping.map(({ table, id, path }) => ignoredIn(table, id, path)))
}

/** The rules that this machine has last applied to a folder's directory, as `rulesText` gives them. Empty if none. */
export function savedRulesOf(folders: Table, id: string): string {
  return [folders, ...privateTables(folders)].map((table) => savedRulesIn(table, id)).find(Boolean) ?? ''
}

function savedRulesIn(table: Table, id: string): string {
  return Buffer.from(table.get(ignoreRecordKey(id, 'last-rules')) ?? []).toString()
}

async function ignoredIn(table: Table, id: string, root: string): Promise<Ignores> {
  const bySavedRules = ignoring(savedRulesIn(table, id))
  // Paths that stay ignored after a move of their directory. The list is only read here, so it is never saved.
  const moved = new MovedPaths(table.get(ignoreRecordKey(id, 'moved-ignores')), async () => {})
  const byPresentRules = await rulesOnDisk(root)
  const prefix = join(root, sep)

  return (absolute, isFolder) => {
    if (!absolute.startsWith(prefix)) return false

    const path = absolute.slice(prefix.length).replaceAll(sep, '/')
    return bySavedRules(path, isFolder) || byPresentRules(path, isFolder) || moved.has(path)
  }
}

async function rulesOnDisk(root: string): Promise<Ignores> {
  const read = async (name: string): Promise<Uint8Array> =>
    readSmall(await realPath(resolve(root, name)), limits.folderRulesBytesMax)
  const exists = async (name: string): Promise<boolean> => (await describe(join(root, name)))?.isDirectory() === false

  const parseIfPresent = async <T>(name: string, parse: () => Promise<T>): Promise<T | undefined> => {
    try {
      return (await exists(name)) ? await parse() : undefined
    } catch (error) {
      throw unreadableRules(join(root, name), error)
    }
  }

  const rules: string[] = []
  for (const name of ruleFileNames) {
    const parsed = await parseIfPresent(name, async () => parseRules(await read(name)))
    if (parsed !== undefined) rules.push(parsed)
  }

  const syncthing = await parseIfPresent(syncthingRulesName, () => readSyncthingRules(read, platform.name))
  return ignoring(rulesText(rules, syncthing))
}

// A selection is the list of a folder's paths that this machine synchronizes. This file parses the paths as users type
// them, and matches them to the folder's names.

import * as syncAdvice from '../../advice/sync.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import { limits } from '../../core/limits.ts'
import { FoldersError } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import { isName } from '../map/names.ts'
import type { Nodes } from '../map/nodes.ts'
import type { Directory } from '../map/types.ts'

/**
 * Returns the paths sorted, without duplicates and nested paths. Undefined if one of them is the whole folder. Throws
 * SELECTION_INVALID. Pure.
 */
export function parseSelection(subpaths: readonly string[]): string[] | undefined {
  if (!Array.isArray(subpaths) || subpaths.some((subpath) => typeof subpath !== 'string'))
    throw refusal('the selection must be a list of paths')
  if (subpaths.length === 0) throw refusal(advise`select at least one path; ${syncAdvice.closeInstead}`)

  const paths = new Set(subpaths.map(parseSubpath))
  if (paths.has('')) return undefined

  const outermost = [...paths].filter((path) => !parentsOf(path).some((parent) => paths.has(parent)))
  if (outermost.length > folderLimits.subpathsMax)
    throw refusal(`at most ${folderLimits.subpathsMax} paths can be selected; select their parent directories instead`)
  return outermost.sort()
}

function parseSubpath(subpath: string): string {
  if (subpath === '') throw refusal("a selected path is empty; '.' is the whole folder")

  const shortened = subpath.length > 80 ? `${subpath.slice(0, 80)}…` : subpath
  const shown = `'${shortened}'`
  if (subpath.startsWith('/'))
    throw refusal(`${shown} is absolute; give a path from the top of the folder, such as 2026/summer`)

  const names = subpath.split('/').filter((name) => name !== '' && name !== '.')
  if (names.includes('..')) throw refusal(`${shown} contains '..'; give a path from the top of the folder`)

  const isValid = (name: string): boolean => isName(name) && name.length <= limits.nameUnitsMax
  if (names.length > folderLimits.levelsMax || !names.every(isValid))
    throw refusal(`${shown} cannot be a path in a folder`)
  return names.join('/')
}

function parentsOf(path: string): string[] {
  return Array.from(path.matchAll(/\//g), ({ index }) => path.slice(0, index))
}

function refusal(why: Sentence): FoldersError {
  return new FoldersError('SELECTION_INVALID', why)
}

/** Respells names that exist only in another Unicode form, and reports the paths that do not exist. */
export async function matchSelection(
  nodes: Nodes,
  top: Directory | undefined,
  selection: readonly string[],
): Promise<{ only: string[]; missing: string[] }> {
  const found = await Promise.all(selection.map((path) => spellingOf(nodes, top, path)))
  return {
    only: parseSelection(found.map(({ path }) => path))!,
    missing: found.filter(({ exists }) => !exists).map(({ path }) => path),
  }
}

async function spellingOf(
  nodes: Nodes,
  top: Directory | undefined,
  path: string,
): Promise<{ path: string; exists: boolean }> {
  const [typed, ...rest] = path.split('/')
  const forms = formsOf(typed!)
  const shown = await nodes.shownAtAll(top, forms)

  const found: { path: string; exists: boolean }[] = []
  // A directory can exist in several forms, each with other contents.
  for (const name of forms.filter((form) => shown.has(form))) {
    if (rest.length === 0) return { path: name, exists: true }
    const below = await spellingOf(nodes, shown.get(name)!.below, rest.join('/'))
    found.push({ ...below, path: `${name}/${below.path}` })
  }
  return found.find(({ exists }) => exists) ?? found[0] ?? { path, exists: false }
}

/** The usual Unicode forms of a name, beginning with the given one. A selection includes all of them. */
export function formsOf(name: string): string[] {
  return [...new Set([name, name.normalize('NFC'), name.normalize('NFD')])]
}

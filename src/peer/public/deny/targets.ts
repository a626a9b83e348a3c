// Finds the content that a REF or a local path stands for: what it has now, in each form in which `link` and `publish`
// would give it out, and what they have given out of it before. It stores no content.
import { relative, sep } from 'node:path'
import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import { codeOf } from '../../../base/errors.ts'
import { advise } from '../../../base/suggestions.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { resolvePlace } from '../../../content/files/read/resolve.ts'
import { profileNamed } from '../../../content/files/unixfs/profiles.ts'
import { isWithin } from '../../../content/files/write/names.ts'
import { isPrivateBlock } from '../../../core/block.ts'
import { quoted } from '../../../core/input/text.ts'
import { formatRef, type Ref, withoutNamePrefix } from '../../../core/ref.ts'
import { markOf } from '../../../folders/map/item-marks.ts'
import type { Reading, Resolved } from '../../ground/reading/reading.ts'
import { NodeError } from '../../home/errors.ts'
import { requireNoMount } from '../../mounts/places.ts'
import { type GivenRef, namesBetween, pathsOfRef } from '../../node/deny/places.ts'
import type { PlaceItem } from '../../node/deny/record.ts'
import { readNode } from '../../node/deny/survey.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'
import { type ArgumentDeps, onlyFolder } from '../../sharing/gate/argument.ts'
import type { FolderView } from '../../sharing/gate/folder-filter.ts'
import type { SharingGate } from '../../sharing/gate/gate.ts'
import { notingSource, sourceNamed } from '../../sharing/gate/noting-source.ts'
import { addOutgoing, type Outgoing } from '../../sharing/gate/outgoing.ts'
import { snapshotPathsOf } from '../../sharing/gate/snapshot-paths.ts'
import type { GivenOut } from './given-out.ts'

export interface TargetDeps extends ArgumentDeps, Pick<OnlineDeps, 'environment'> {
  reading: Pick<Reading, 'resolve' | 'run'>
  gate: Pick<SharingGate, 'read'>
  /** The `profile` setting. */
  profile: () => string
  needOnline: () => Online
}

export interface Search {
  givenOut: readonly GivenOut[]
  signal: AbortSignal
}

/** Its `path` is empty, unless the blocks that lead to the content are not stored here. */
export interface Target extends Ref {
  isDirectory: boolean
}

/** The present content comes first. Throws REQUEST_INVALID for a private folder, and as resolving a REF does. */
export async function targetsOfRef(
  deps: TargetDeps,
  { ref, folder }: { ref: string; folder?: string | undefined },
  search: Search,
): Promise<{ targets: Target[]; given: GivenRef; item: PlaceItem | undefined }> {
  const { signal } = search
  const noting = notingSource(deps.folders)
  const targets: Target[] = []
  let item: PlaceItem | undefined
  let absence: unknown

  try {
    const restrict: typeof noting.restrict = (resolvers) => onlyFolder(folder)(noting.restrict(resolvers))
    const resolved = await deps.reading.resolve(ref, { signal, restrict, isLasting: true })
    if (resolved.space || isPrivateBlock(resolved.root)) throw inPrivateFolder(ref)

    if (noting.source()?.folderIds) {
      const found = await targetsInFolder(deps, { ref, folder }, signal)
      targets.push(...found.targets)
      item = found.item
    }
    targets.unshift(await targetAt(deps, resolved, signal))
  } catch (error) {
    // What is gone by now may still be in a publication or link.
    if (!isAbsence(error)) throw error
    absence = error
  }

  const given = { ref, source: noting.source() }
  const paths = pathsOfRef(given)
  for (const { root, ...earlier } of paths.length > 0 ? search.givenOut : []) {
    const origin = pathsOfRef({
      ...earlier,
      source: earlier.source ?? sourceIn(deps, withoutNamePrefix(earlier.ref), given),
    })
    const path = namesBetween(paths, origin) ? [] : namesBetween(origin, paths)
    if (path) targets.push(...(await earlierTargets(deps, { root, path }, signal)))
  }

  if (targets.length === 0) throw absence
  return { targets, given, item }
}

/** For a real path outside shared folders. `outgoing` is undefined if it can no longer be given out. */
export async function targetsOfPath(
  deps: TargetDeps,
  { path, outgoing }: { path: string; outgoing: Outgoing | undefined },
  { givenOut, signal }: Search,
): Promise<Target[]> {
  const targets = outgoing ? await hashedTargets(deps, outgoing, signal) : []

  for (const { root } of givenOut) {
    for (const snapshotPath of snapshotPathsOf(deps.store, root)) {
      const isInside = isWithin(snapshotPath, path)
      if (!isInside && !isWithin(path, snapshotPath)) continue

      const names = isInside ? [] : relative(snapshotPath, path).split(sep)
      targets.push(...(await earlierTargets(deps, { root, path: names }, signal)))
    }
  }
  return targets
}

/** A link leaves out what a folder ignores, and a publication the hidden names too. */
async function targetsInFolder(
  { gate }: TargetDeps,
  argument: { ref: string; folder: string | undefined },
  signal: AbortSignal,
): Promise<{ targets: Target[]; item: PlaceItem | undefined }> {
  let item: PlaceItem | undefined
  const locate = async (view: FolderView, path: string): Promise<string> => {
    const mark = path === '' ? undefined : await markOf(view, path)
    item = mark && { path, mark }
    return path
  }

  const selecting = gate.read(argument, { signal, isForTakedown: true }, async ({ select }) => [
    await select({ locate }),
    await select({ dropsHidden: true }),
  ])
  const selected = await selecting.catch((error: unknown) => {
    if (!isAbsence(error) && !isNotStored(error)) throw error
    return []
  })

  const targets = selected.map(({ cid, type }) => ({ root: cid, path: [], isDirectory: type === 'directory' }))
  return { targets, item }
}

/** The snapshots that are stored here, or else the one that `publish` would make. */
async function hashedTargets(deps: TargetDeps, outgoing: Outgoing, signal: AbortSignal): Promise<Target[]> {
  const { path, isFolder } = outgoing
  await requireNoMount(deps, path, 'deny the mounted folder or the other files separately')
  const open = deps.folders()?.all() ?? []
  const inner = open.find(({ isPrivate, options }) => isPrivate && options.path && isWithin(options.path, path))
  if (inner) throw inPrivateFolder(inner.options.path!)

  const asSend = { hidden: true, preserveMode: true, preserveMtime: true }
  const roots: CID[] = []
  for (const how of isFolder ? [{}, { hidden: true }, asSend] : [{}, asSend]) {
    const { cid } = await addOutgoing(discardingWriter, outgoing, {
      ...how,
      profile: profileNamed(deps.profile()),
      signal,
    })
    roots.push(cid)
  }

  const stored = roots.filter((root) => deps.store.has(root))
  return (stored.length > 0 ? stored : roots.slice(0, 1)).map((root) => ({ root, path: [], isDirectory: isFolder }))
}

/** Empty if that version lacks the path. */
async function earlierTargets(deps: TargetDeps, ref: Ref, signal: AbortSignal): Promise<Target[]> {
  // A link may show a private folder that has the name of the plain one.
  const isPrivate = !deps.store.has(ref.root) && deps.folders()?.privateWith(ref.root)
  if (isPrivate) return []

  try {
    return [await targetAt(deps, ref, signal)]
  } catch (error) {
    if (!isAbsence(error)) throw error
    return []
  }
}

async function targetAt({ reading, needOnline }: TargetDeps, resolved: Resolved, signal: AbortSignal): Promise<Target> {
  // An open peer does not fetch what it is about to deny.
  const offline = needOnline().components.isAlone || resolved.path.length === 0

  try {
    return await reading.run(formatRef(resolved), 'ls', { resolved, offline, signal }, async (content) => {
      const { cid } = await resolvePlace(content, resolved, { signal })
      const node = await readNode(content, cid, { signal })
      return { root: cid, path: [], isDirectory: node?.isDirectory === true }
    })
  } catch (error) {
    if (!isNotStored(error)) throw error
    return { root: resolved.root, path: resolved.path, isDirectory: false }
  }
}

/** A publication has only the text of its REF, which may name a folder by its ID, or begin with a name with slashes. */
function sourceIn({ folders }: TargetDeps, ref: string, { source }: GivenRef): GivenRef['source'] {
  if (source && `${ref}/`.normalize('NFC').startsWith(`${source.name.normalize('NFC')}/`)) return source
  return sourceNamed(folders(), ref.split('/', 1)[0]!)
}

function inPrivateFolder(given: string): NodeError {
  return new NodeError(
    'REQUEST_INVALID',
    advise`${quoted(given)} is in a private folder, whose CIDs a rule would reveal; only a link can show it, and '${commands.linkLs()}' lists those`,
  )
}

function isAbsence(error: unknown): boolean {
  return ['PATH_NOT_FOUND', 'REF_NOT_FOUND'].includes(codeOf(error) ?? '')
}

function isNotStored(error: unknown): boolean {
  return ['NOT_FOUND', 'NO_PROVIDERS'].includes(codeOf(error) ?? '')
}

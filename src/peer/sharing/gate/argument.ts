// Decides what the argument of `link` or `publish` means: a REF, or a path on this machine. A path in a shared folder or
// a mount stands for that folder's REF. An argument that is both, with different content, is refused.
import { isAbsolute, relative, resolve, sep } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { shellWord } from '../../../base/shell-word.ts'
import { resolvePath } from '../../../content/files/read/resolve.ts'
import { describe, realPath } from '../../../content/files/system/disk.ts'
import { isWithin } from '../../../content/files/write/names.ts'
import type { Store } from '../../../content/store/open.ts'
import { CoreError } from '../../../core/block.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { typedIdOf } from '../../../folders/registry/namesakes.ts'
import type { Reading } from '../../ground/reading/reading.ts'
import type { NameResolvers } from '../../ground/reading/refs.ts'
import { NodeError } from '../../home/errors.ts'
import type { Home } from '../../home/home.ts'
import { mountRows } from '../../mounts/rows.ts'
import { type Outgoing, outgoingAt } from './outgoing.ts'
import { isSameContent } from './same-content.ts'

export type Meaning =
  /** `folder` is set for a path, whose REF must not resolve through anything else. */
  | { kind: 'ref'; ref: string; folder?: string }
  /** A path outside shared folders. */
  | { kind: 'files'; outgoing: Outgoing }

export interface ArgumentDeps {
  home: Home
  store: Store
  reading: Pick<Reading, 'run'>
  /** Undefined on a machine that is not a member. */
  folders: () => AllFolders | undefined
}

export interface ArgumentOptions extends Abortable {
  cwd?: string | undefined
  /** The user has asked for hidden files. */
  hidden?: boolean | undefined
  /** If a local path and a REF have the same content, the REF is meant. */
  prefersRef?: boolean
}

/** Text that the user has spelled as a path: `/a`, `./a`, `../a`, `.` or `..`. */
const spelledAsPath = /^(\.{1,2}([\\/]|$)|[\\/])/
const contentPath = /^\/(ip[fn]s|name)\//
/** Marks an argument as a REF, whatever the working directory has. */
export const refPrefix = 'ref:'

/** Throws REQUEST_INVALID for an ambiguous argument, the error of `missingPath`, and what `outgoingAt` throws. */
export async function meaningOf(deps: ArgumentDeps, given: string, options: ArgumentOptions): Promise<Meaning> {
  const { cwd } = options
  if (cwd !== undefined && !isAbsolute(cwd)) throw new NodeError('REQUEST_INVALID', 'cwd must be an absolute path')

  if (given.startsWith(refPrefix)) return { kind: 'ref', ref: given.slice(refPrefix.length) }

  const asRef: Meaning = { kind: 'ref', ref: given }
  const isPathText = given !== '' && !given.includes('\0')
  const mayBePath = isPathText && (cwd !== undefined || isAbsolute(given)) && !contentPath.test(given)
  if (!mayBePath) return asRef

  const local = await localMeaningOf(deps, resolve(cwd ?? sep, given))
  if (spelledAsPath.test(given) || isAbsolute(given)) {
    if (!local) throw missingPath(given)
    return local
  }
  if (!local) return asRef

  // The usual case: a folder's name, typed in the directory above the folder.
  const isSameRef = local.kind === 'ref' && local.ref === given.replace(/\/+$/, '').normalize('NFC')
  if (!isSameRef) return await chooseMeaning(deps, given, local, options)

  if (local.folder !== undefined) await deps.folders()?.words.requireOneMeaning(local.ref, options)
  return local
}

/** Such a path is never tried as a REF. */
function missingPath(given: string): Error {
  const message = `there is no file or directory '${given}'; for a folder, name or pin, write ${refPrefix}NAME`

  return given.startsWith('./') ? new NodeError('REF_NOT_FOUND', message) : new CoreError('REF_INVALID', message)
}

/** Undefined if the path does not exist. */
async function localMeaningOf(deps: ArgumentDeps, path: string): Promise<Meaning | undefined> {
  // The peer must not access its own mounts, so try the path as it is written first.
  const mounts = mountRows(deps.store).filter(({ isWanted }) => isWanted)
  const places = mounts.map(({ path, name, folderId }) => ({ path, name, id: folderId }))
  const mount = places.find((place) => isWithin(path, place.path))
  if (mount) return refInFolder(deps, mount, path)

  const stats = await describe(path).catch((error: unknown) => {
    if (['NOT_FOUND_PATH', 'NOT_DIRECTORY'].includes(codeOf(error) ?? '')) return undefined
    throw error
  })
  if (!stats) return undefined

  for (const { options } of deps.folders()?.all() ?? []) {
    if (options.path !== undefined) places.push({ path: options.path, name: options.name, id: options.id })
  }
  const real = await realPath(path)
  const folder = places.find((place) => isWithin(real, place.path))
  if (folder && mounts.some((row) => row.path === folder.path)) return refInFolder(deps, folder, real)

  const outgoing = await outgoingAt(deps, path)
  return folder ? refInFolder(deps, folder, real) : { kind: 'files', outgoing }
}

function refInFolder(deps: ArgumentDeps, place: { path: string; name: string; id: string }, path: string): Meaning {
  const hasName = deps.folders()?.get(place.name)?.ids.includes(place.id)
  const folder = hasName ? place.name : typedIdOf(place.id)

  const names = relative(place.path, path).split(sep)
  return { kind: 'ref', ref: [folder, ...names.filter((name) => name !== '')].join('/'), folder }
}

/** The failures that say that a text has no meaning as a REF. */
const noMeaning = ['REF_INVALID', 'REF_NOT_FOUND', 'PATH_NOT_FOUND', 'NOT_DIRECTORY', 'NO_MEMBER']

/** For an argument that exists on the disk, and may be a REF too. */
async function chooseMeaning(
  { reading }: ArgumentDeps,
  given: string,
  local: Meaning,
  { hidden, prefersRef, signal }: ArgumentOptions,
): Promise<Meaning> {
  const noting = notingFolder()
  const { restrict } = noting

  const choosing = reading.run(given, 'link', { signal, restrict }, async (content, resolved): Promise<Meaning> => {
    const found = await resolvePath(content, resolved, { signal })
    if (found.type === 'symlink') return local

    const folder = noting.folderWith(resolved.root)
    const isSame =
      local.kind === 'files'
        ? await isSameContent(content, found, local.outgoing, { signal })
        : found.cid.equals(await cidOf(reading, local, { signal }))
    if (isSame && prefersRef) return { kind: 'ref', ref: given }
    // The stored content may lack the hidden files.
    if (isSame && hidden) return local
    // Another folder that has the same files now may get others later, which a link would show.
    if (isSame) return folder === undefined && local.kind === 'files' ? { kind: 'ref', ref: given } : local

    // Show only the arguments. A whole command would lack the user's flags, such as a password.
    const asPath = shellWord(`./${given}`)
    const asRef = shellWord(refPrefix + given)
    const other = folder === undefined ? 'a CID, name or pin' : `in the shared folder '${folder}'`
    throw new NodeError(
      'REQUEST_INVALID',
      `'${given}' is a path in this directory, and is also ${other}, with other content. Repeat the command with ${asPath} for the path, or with ${asRef} for the other`,
    )
  })

  return await choosing.catch((error: unknown) => {
    if (noMeaning.includes(codeOf(error) ?? '')) return local
    throw error
  })
}

function cidOf(
  reading: ArgumentDeps['reading'],
  { ref, folder }: Meaning & { kind: 'ref' },
  { signal }: Abortable,
): Promise<CID> {
  return reading.run(ref, 'link', { signal, restrict: onlyFolder(folder) }, async (content, resolved) => {
    const { cid } = await resolvePath(content, resolved, { signal })
    return cid
  })
}

type Restrict = (resolvers: NameResolvers) => NameResolvers

/** Lets a REF resolve only through one folder, and not through a longer name. Without a folder it restricts nothing. */
export function onlyFolder(folder: string | undefined): Restrict {
  if (folder === undefined) return (resolvers) => resolvers

  return (resolvers) => ({
    ipns: resolvers.ipns,
    names: { get: async () => ({ value: null }) },
    folder: async (name, options) => (name === folder ? await resolvers.folder?.(name, options) : undefined),
  })
}

/** Restricts nothing, and notes the name or ID of the folder that gives a root. */
export function notingFolder(): { restrict: Restrict; folderWith(root: CID): string | undefined } {
  const names = new Map<CID, string>()

  return {
    folderWith: (root) => names.get(root),
    restrict: (resolvers) => ({
      ...resolvers,
      async folder(name, options) {
        const root = await resolvers.folder?.(name, options)
        if (root) names.set(root, name)
        return root
      },
    }),
  }
}

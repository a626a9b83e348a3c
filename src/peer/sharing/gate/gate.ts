// The gate through which content passes to other people, by a link of any kind or by `publish`. It decides what an
// argument means, and keeps in what shared folders ignore and potluck's own data. `send` serves local files only, and
// applies the same rules from outgoing.ts, also without a running peer. `add` does so through added-path.ts.

import { basename, join, resolve } from 'node:path'
import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { Contents } from '../../../api/contents.ts'
import type { LongOptions } from '../../../api/operation.ts'
import type { Abortable } from '../../../base/abort.ts'
import { Lru } from '../../../base/lru.ts'
import { advise } from '../../../base/suggestions.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { type Resolved as Found, resolvePath } from '../../../content/files/read/resolve.ts'
import { profileNamed } from '../../../content/files/unixfs/profiles.ts'
import { isWithin } from '../../../content/files/write/names.ts'
import type { BlockReader, BlockWriter } from '../../../core/ports.ts'
import { savedRulesOf } from '../../../folders/ignore/ignored-paths.ts'
import { RuleCache } from '../../../folders/state/rule-cache.ts'
import { findVersion } from '../../../folders/versions/identity.ts'
import {
  contentsOf,
  type DescribeOptions,
  noOmissions,
  type Omissions,
  omissionsIn,
} from '../../ground/local-paths/contents.ts'
import type { Content } from '../../ground/reading/content.ts'
import type { Reading, ReadOptions, Resolved } from '../../ground/reading/reading.ts'
import { NodeError } from '../../home/errors.ts'
import { requireNoMount } from '../../mounts/places.ts'
import type { GivenRef } from '../../node/deny/places.ts'
import type { OnlineDeps } from '../../node/online.ts'
import { type ArgumentDeps, type ArgumentOptions, meaningOf, notingFolder, onlyFolder } from './argument.ts'
import { withoutDenied } from './denied-paths.ts'
import { FolderFilter, type FolderView, folderViewOf } from './folder-filter.ts'
import { type ImportedLinksDeps, requireNoPrivateLinks } from './imported-links.ts'
import { notingSource } from './noting-source.ts'
import { addOutgoing, type Outgoing, outgoingAt } from './outgoing.ts'
import { noteSnapshotPath } from './snapshot-paths.ts'

/** Beyond this many linked or published folders, some are searched for their ignore files again. */
const cachedFoldersMax = 256

interface GateDeps extends ArgumentDeps, Omit<ImportedLinksDeps, 'store'>, Pick<OnlineDeps, 'environment'> {
  reading: Pick<Reading, 'run' | 'takedowns'>
  /** The `profile` setting. */
  profile: () => string
}

/** An argument as a REF. Disposing of it ends the lease on a snapshot. */
export interface Admitted extends Disposable {
  ref: string
  /** Set if the REF must resolve through this folder. */
  folder?: string | undefined
  /** The last name of a local path. */
  name?: string | undefined
  /** Set for a snapshot of a local path. */
  omissions?: Omissions | undefined
  /** The ID of the version that is meant, of a file in a folder. */
  version?: string | undefined
}

interface AdmitOptions extends ArgumentOptions, LongOptions, Pick<Admitted, 'version'> {
  /** How a path outside shared folders is stored: as `add` does, or like `send` with hidden files, modes and times. */
  snapshot: 'as add' | 'as send' | 'never'
}

interface GateReadOptions extends LongOptions, Pick<ReadOptions, 'restrict'> {
  /** Whether a root may be read from a private folder that the REF does not name. Default: it may. */
  opensPrivate?: (resolved: Resolved) => boolean
  isForTakedown?: true
}

/** The content of a REF that may leave. */
export interface Selected extends Pick<Found, 'cid' | 'type'> {
  /** Reads all its names, so call it once the content is here. */
  describe(options?: DescribeOptions): Promise<Contents | undefined>
}

export interface SelectOptions {
  /** Reads the path of the REF. Default: `content`. */
  reader?: BlockReader
  /** Lets out the private blocks that an imported CAR only links to. */
  linked?: boolean | undefined
  /** What the same people have got already. */
  earlier?: CID | undefined
  /** For a REF into a folder: selects a directory without its hidden names. */
  dropsHidden?: boolean
  /** For a REF into a folder: returns the path to select instead of the REF's. */
  locate?: (view: FolderView, path: string) => Promise<string>
}

/** A REF that has been resolved, and of which nothing has been read yet. */
export interface Passage {
  content: Content
  resolved: Resolved
  given: GivenRef
  isInFolder: boolean
  /** Writes to the store that `content` reads. */
  writer: BlockWriter
  signal: AbortSignal
  /** Throws PATH_NOT_FOUND, also for a path that its folder ignores. */
  select(options?: SelectOptions): Promise<Selected>
}

export class SharingGate {
  readonly #deps: GateDeps
  readonly #filter = new FolderFilter()
  /** By folder. A cache is right for any map, so it does no harm if another folder takes the name. */
  readonly #ruleCaches = new Lru<string, RuleCache>(cachedFoldersMax)

  constructor(deps: GateDeps) {
    this.#deps = deps
  }

  /** Turns an argument into a REF. Throws as `meaningOf` does. */
  async admit(given: string, options: AdmitOptions): Promise<Admitted> {
    const meaning = await meaningOf(this.#deps, given, options)
    const { version } = options
    if (meaning.kind === 'files' && version !== undefined) throw hasNoVersions(given)
    if (meaning.kind === 'files') return await this.#snapshot(meaning.outgoing, options)

    const { ref, folder } = meaning
    const name = folder === undefined ? undefined : basename(resolve(options.cwd ?? '', given))
    return { ref, folder, name, version, [Symbol.dispose]: () => {} }
  }

  async #snapshot(
    outgoing: Outgoing,
    { snapshot, hidden = false, signal, onProgress }: AdmitOptions,
  ): Promise<Admitted> {
    const { store, folders, profile } = this.#deps
    const { path, name } = outgoing
    if (snapshot === 'never')
      throw new NodeError(
        'REF_NOT_FOUND',
        advise`'${path}' is not in a shared folder; '${commands.folderShare()}' makes one`,
      )
    await requireNoMount(this.#deps, path, 'share the mounted folder or the other files separately')

    // A snapshot is stored unencrypted, where members can read it.
    const open = folders()?.all() ?? []
    const inner = open.find(({ isPrivate, options }) => isPrivate && options.path && isWithin(options.path, path))
    if (inner)
      throw new NodeError(
        'REQUEST_INVALID',
        advise`'${path}' contains the private folder '${inner.options.name}', which would be stored unencrypted; choose a path inside or beside it, or use '${commands.send('PATH')}'`,
      )

    const allowed = await withoutDenied(this.#deps, outgoing, { signal })
    const lease = store.lease('snapshot for other people', { isForLink: true })
    try {
      await using writer = store.writer(lease)
      const isAsSend = snapshot === 'as send'
      const how = { hidden: hidden || isAsSend, preserveMode: isAsSend, preserveMtime: isAsSend, signal, onProgress }
      const { cid, omissions } = await addOutgoing(writer, allowed, { ...how, profile: profileNamed(profile()) })
      await noteSnapshotPath(store, cid, path)

      return { ref: cid.toString(), name, omissions, [Symbol.dispose]: () => lease[Symbol.dispose]() }
    } catch (error) {
      lease[Symbol.dispose]()
      throw error
    }
  }

  /**
   * Resolves a REF. What `work` selects is protected from garbage collection until it returns. Throws CONTENT_DENIED,
   * except with `isForTakedown`, which only computes CIDs.
   */
  read<T>(
    { ref, folder, omissions, version, source }: Pick<Admitted, 'ref' | 'folder' | 'omissions' | 'version'> & GivenRef,
    {
      restrict: outer = (resolvers) => resolvers,
      opensPrivate = () => true,
      isForTakedown,
      ...options
    }: GateReadOptions,
    work: (passage: Passage) => Promise<T>,
  ): Promise<T> {
    const noting = notingFolder()
    const sources = notingSource(this.#deps.folders)
    const restrict: ReadOptions['restrict'] = (resolvers) =>
      onlyFolder(folder)(outer(noting.restrict(sources.restrict(resolvers))))
    const { reading } = this.#deps

    const pass = async (content: Content, resolved: Resolved, signal: AbortSignal): Promise<T> => {
      const given = { ref, source: source ?? sources.source() }
      const takedowns = isForTakedown ? undefined : await reading.takedowns({ signal })
      const guard = takedowns?.guard
      guard?.requireGiven(given)
      for (const { name } of resolved.ipnsNames ?? []) guard?.requireName(name)

      const foundFolder = noting.folderWith(resolved.root)
      if (foundFolder === undefined && resolved.space && !opensPrivate(resolved))
        return await reading.run(ref, 'link', { ...options, signal, resolved: { ...resolved, space: undefined } }, pass)

      const store = resolved.space?.store.readable ?? this.#deps.store
      using lease = store.lease('directories without their ignored files')
      await using writer = isForTakedown ? discardingWriter : store.writer(lease)

      if (foundFolder === undefined) {
        if (version !== undefined) throw hasNoVersions(ref)

        const select: Passage['select'] = async ({ reader = content, linked, earlier } = {}) => {
          const { cid, type } = await resolvePath(reader, resolved, { signal })
          const mayBeImported = !omissions && !resolved.space
          const outgoing = { ref, root: cid, named: resolved.root, earlier, reader, content, signal }
          if (mayBeImported && !linked && !isForTakedown) await requireNoPrivateLinks(this.#deps, outgoing)

          const describe: Selected['describe'] = (how) =>
            contentsOf(content, cid, omissions ?? noOmissions(), { ...how, signal })
          return { cid, type, describe }
        }
        return await work({ content, resolved, given, isInFolder: false, writer, signal, select })
      }

      const select: Passage['select'] = async (how = {}) => {
        // The folder may have changed since the REF was resolved. All that follows reads one and the same state.
        const view = await this.viewOf(foundFolder, content, { path: resolved.path, signal })
        await takedowns?.movedPlaces.follow({ source: foundFolder, folderIds: given.source?.folderIds }, view)
        guard?.requireGiven(given)

        if (version !== undefined) return await this.#selectVersion(foundFolder, view, resolved.path, version)
        return await this.#selectInFolder(foundFolder, view, { content, resolved, writer, signal }, how)
      }
      return await work({ content, resolved, given, isInFolder: true, writer, signal, select })
    }
    return reading.run(ref, 'link', { ...options, restrict }, pass)
  }

  async #selectVersion(folder: string, view: FolderView, typed: readonly string[], version: string): Promise<Selected> {
    const path = await storedFormOf(view, typed)
    const search = { ...this.#deps.folders()?.get(folder)?.state.state, nodes: view.nodes, top: view.top }
    const { entry, names } = await findVersion(search, version, path === '' ? [] : path.split('/'))
    if (path === '')
      throw new NodeError('REQUEST_INVALID', `give the path of the file, as in '${folder}/${names.join('/')}'`)
    if (view.ignores(path, false)) throw isIgnored(folder, path)

    const { cid, type } = entry.item
    return { cid, type: type === 'file' ? 'file' : 'symlink', describe: async () => undefined }
  }

  async #selectInFolder(
    folder: string,
    view: FolderView,
    { content, resolved, writer, signal }: Pick<Passage, 'content' | 'resolved' | 'signal'> & { writer: BlockWriter },
    { locate = async (_view, path) => path, dropsHidden = false }: SelectOptions,
  ): Promise<Selected> {
    const path = await locate(view, await storedFormOf(view, resolved.path))
    const names = path === '' ? [] : path.split('/')

    const root = view.top?.unixfsRoot ?? resolved.root
    const found = await resolvePath(content, { root, path: names }, { signal })
    const shown = path === '' ? { below: view.top } : await view.nodes.shownAt(view.top, names)
    if (!shown) throw new FilesError('PATH_NOT_FOUND', `the folder '${folder}' has no '${path}'`)
    if (path !== '' && view.ignores(path, found.type === 'directory')) throw isIgnored(folder, path)

    const dropped = noOmissions()
    const filtered = await this.#filter.filtered({ view, writer, dropsHidden, omissions: dropped }, shown.below, path)
    if (filtered) await writer.flush({ signal })
    const cid: CID = filtered?.cid ?? found.cid

    const describe: Selected['describe'] = async (how) => {
      const omissions = await this.#omissionsOnDisk(folder, names, { signal })
      const prefixLength = path === '' ? 0 : path.length + 1
      for (const kind of ['ignored', 'hidden'] as const)
        for (const inFolder of dropped[kind]) omissions[kind].push(inFolder.slice(prefixLength))
      return await contentsOf(content, cid, omissions, { ...how, signal })
    }
    return { cid, type: found.type, describe }
  }

  /**
   * A folder's current map, with the ignore rules that apply to it on this machine. With `isAsItIsHere`, it is that of
   * the open folder, without asking other machines.
   */
  async viewOf(
    folder: string,
    reader: Parameters<typeof folderViewOf>[0],
    { path = [], isAsItIsHere, signal }: Abortable & { path?: readonly string[]; isAsItIsHere?: boolean },
  ): Promise<FolderView> {
    const folders = this.#deps.folders()
    const open = folders?.get(folder)

    // A folder that was created without a directory has no map until the first write.
    const isUnwritten = open !== undefined && open.state.state.top === undefined
    const top = isUnwritten || isAsItIsHere ? open?.state.state.top : await folders?.top(folder, { path, signal })
    const localRules = open ? savedRulesOf(this.#deps.store.table('folders'), open.options.id) : ''
    const ruleCache = this.#ruleCaches.get(folder) ?? new RuleCache()
    this.#ruleCaches.set(folder, ruleCache)
    const local = open?.store ?? this.#deps.store
    return await folderViewOf(reader, top, { localRules, ruleCache, local }, { signal })
  }

  /** What this machine's directory has at a path of a folder, and the folder does not. */
  async #omissionsOnDisk(folder: string, names: readonly string[], { signal }: Abortable): Promise<Omissions> {
    const root = this.#deps.folders()?.get(folder)?.options.path
    const directory = root === undefined ? undefined : join(root, ...names)
    if (directory === undefined || !(await this.#deps.environment.hasEntries?.(directory))) return noOmissions()

    return await omissionsIn(await outgoingAt(this.#deps, directory), { signal })
  }
}

function isIgnored(folder: string, path: string): FilesError {
  return new FilesError('PATH_NOT_FOUND', `the folder '${folder}' ignores '${path}', so it is not given to others`)
}

function hasNoVersions(given: string): NodeError {
  return new NodeError('REQUEST_INVALID', `'${given}' is not in a shared folder, so it has no versions`)
}

/** A typed path in the Unicode form in which the map has it. */
async function storedFormOf({ nodes, top }: FolderView, names: readonly string[]): Promise<string> {
  const typed = names.filter((name) => name !== '').join('/')
  const forms = [...new Set([typed, typed.normalize('NFC'), typed.normalize('NFD')])]
  if (forms.length === 1) return typed

  const shown = await nodes.shownAtAll(top, forms)
  return forms.find((form) => shown.has(form)) ?? typed
}

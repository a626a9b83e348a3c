// A peer's methods that add and read content. Each holds a lease, so that garbage collection spares its blocks.
// `reading.run` and `reading.stream` resolve a REF (a CID, a name or a path in a folder), and give their callback a
// reader for its blocks. In the resolved REF, `space` is the private folder that contains the content, if any.

import { CID } from 'multiformats/cid'
import { sinceWithTicket } from '../../../advice/tickets.ts'
import type {
  Added,
  AddOptions,
  CatOptions,
  Difference,
  Entry,
  Found,
  GetOptions,
  Got,
  Imported,
  ImportOptions,
} from '../../../api/content.ts'
import type { LongOptions } from '../../../api/operation.ts'
import type { Peer } from '../../../api/operations.ts'
import { exportCar } from '../../../content/files/read/car.ts'
import { listDirectory } from '../../../content/files/read/list.ts'
import { readFile } from '../../../content/files/read/read.ts'
import { resolvePath } from '../../../content/files/read/resolve.ts'
import { requireNoEntries } from '../../../content/files/write/clashes.ts'
import { optionConflictOf } from '../../../core/input/get-options.ts'
import { isForGuest } from '../../../core/input/pasted-message.ts'
import type { Passing } from '../../../core/ports.ts'
import { fetchingAndWriting, type Progress } from '../../../core/progress.ts'
import { lastName } from '../../../core/ref.ts'
import { eachPeerOnce } from '../../../network/routing/each-peer-once.ts'
import { attributesOfRef } from '../../ground/folders/ref-attributes.ts'
import { pathsOf } from '../../ground/local-paths/contents.ts'
import { previewUpload, UploadedDirectory } from '../../ground/local-paths/uploaded-directory.ts'
import { oldVersionOf, type Source, writeContent } from '../../ground/reading/content.ts'
import type { KeyOptions, Reading } from '../../ground/reading/reading.ts'
import { withFetchLimit } from '../../ground/reading/size-limit.ts'
import { NodeError } from '../../home/errors.ts'
import { requireNoMount } from '../../mounts/places.ts'
import { WithheldAdded } from '../../public/deny/withheld-added.ts'
import { readAsAsked, type Work } from '../../public/outside/public-reading.ts'
import { add } from '../adding.ts'
import type { PeerParts } from '../assembly/parts.ts'
import { Browse } from '../browse/browse.ts'
import { diffRefs, resolveOlder } from '../diff.ts'
import { collectGarbage } from '../gc.ts'
import { pinWritten, requireNoPrivateFolder, writtenButUnpinned } from '../get-pinned.ts'
import { importContent } from '../import-car.ts'
import { stat } from '../stat.ts'

type Deps = Pick<
  PeerParts,
  'ports' | 'state' | 'operations' | 'reading' | 'replacements' | 'thumbnails' | 'tickets' | 'nameFollows'
>
type AddDeps = Deps & { withheldAdded: WithheldAdded }
type ListOptions = LongOptions & { recursive?: boolean | undefined }

export interface ContentMethods extends Pick<Peer, 'stat' | 'browse' | 'addFiles' | 'addFilesPreview'> {
  add(source: Source, options?: AddOptions): Promise<Added>
  importCar(car: AsyncIterable<Uint8Array>, options?: ImportOptions): Promise<Imported[]>
  get(ref: string, options?: GetOptions): Promise<Got>
  /** With `isPassing`, a chunk is valid only until the next one is read. */
  cat(ref: string, options?: CatOptions & Passing & KeyOptions): AsyncGenerator<Uint8Array>
  ls(ref: string, options?: ListOptions): AsyncGenerator<Entry>
  diff(before: string, after: string, options?: LongOptions & KeyOptions): AsyncGenerator<Difference>
  exportCar(ref: string, options?: LongOptions): AsyncGenerator<Uint8Array>
  find(ref: string, options?: LongOptions & KeyOptions): AsyncGenerator<Found>
}

export function contentMethods(deps: Deps): ContentMethods {
  const { ports, state, operations, reading, tickets } = deps
  const addDeps = { ...deps, withheldAdded: new WithheldAdded(ports, reading) }

  return {
    add: (source, options = {}) => addSource(addDeps, source, options),
    addFiles: (files, options = {}) => addFiles(addDeps, files, options),
    addFilesPreview: (files, options = {}) =>
      operations.run(options, (signal) => previewUpload(ports, files, { ...options, signal })),
    browse: new Browse({
      ports,
      state,
      operations,
      reading,
      tickets,
      find: (ref, options) => find(deps, ref, options),
    }),
    importCar: (car, options = {}) => importCar(deps, car, options),
    get: (ref, options = {}) => get(deps, ref, options),
    // An access key must not make this machine connect to the addresses in a ticket.
    cat: (ref, options = {}) =>
      isForGuest(ref, options) && !options.isByKey ? tickets.cat(ref, options) : cat(reading, ref, options),
    ls: (ref, options = {}) => list(reading, ref, options),
    diff: (before, after, options = {}) => diffRefs(deps, { before, after }, options),
    stat: (ref, options = {}) => stat(reading, ports.readable, ref, options),
    exportCar: (ref, options = {}) => exportRef(reading, ref, options),
    find: (ref, options = {}) => find(deps, ref, options),
  }
}

function addSource(deps: AddDeps, source: Source, options: AddOptions): Promise<Added> {
  const { ports, state, operations, replacements, thumbnails } = deps
  const { home, store, environment, clock } = ports

  return operations.run(options, async (signal) => {
    if (typeof source === 'string')
      await requireNoMount({ store, environment }, source, 'add a copy that is outside it')

    // A name that will be refused must leave no pin behind.
    if (options.expiresWith !== undefined)
      await state.online()?.folders?.words.requireFreeForName(options.expiresWith, { ...options, signal })

    const config = state.config()
    const profile = options.profile ?? config.profile
    const collect = () => collectGarbage({ store, environment, thumbnails }, { signal })
    const addingDeps = { home, store, clock, config, pinning: state.pinning(), collect }

    // `around` runs the add, and then ends the pin that `options.replaces` names, if any.
    const added = await replacements.around({ ...options, profile, signal }, (addOptions) =>
      add(addingDeps, source, addOptions),
    )

    if (config.network !== 'open' || options.onlyHash) return added

    const withheld = await deps.withheldAdded.of(CID.parse(added.cid), { signal })
    return { ...added, ...(withheld !== 'all' && { public: true }), ...(withheld && { withheld }) }
  })
}

function addFiles(
  deps: AddDeps,
  files: AsyncIterable<Uint8Array>,
  { name, ...options }: AddOptions & { name?: string | undefined },
): Promise<Added> {
  return deps.operations.run(options, async (signal) => {
    const upload = new UploadedDirectory(deps.ports, files, { name, signal })
    const added = await addSource(
      deps,
      { directory: upload.entries() },
      { ...options, defaultLabel: options.defaultLabel ?? name, signal },
    )

    const { hidden, ignored } = upload.selection
    return { ...added, hidden: hidden.length, ...(ignored.length > 0 && { ignored: pathsOf(ignored) }) }
  })
}

function importCar(deps: Deps, car: AsyncIterable<Uint8Array>, options: ImportOptions): Promise<Imported[]> {
  const { ports, state, operations, replacements } = deps

  return operations.run(options, (signal) => {
    const importDeps = { store: ports.store, online: state.online(), pinning: state.pinning(), replacements }
    return importContent(importDeps, car, { ...options, signal })
  })
}

async function get(deps: Deps, ref: string, given: GetOptions): Promise<Got> {
  const { ports, state, reading, tickets, nameFollows } = deps
  const { since } = given
  const { store, environment, clock, random } = ports
  const requirePlace = async (path: string): Promise<void> => {
    await requireNoMount({ store, environment }, path, 'write it elsewhere and copy it in')
    if (given.pin) await requireNoPrivateFolder(store, path)
    if (given.follow) nameFollows.requireUnfollowed(path)
  }

  const conflict = optionConflictOf(ref, given)
  if (conflict) throw new NodeError('REQUEST_INVALID', conflict)
  if (since !== undefined) requireUpdate(ref, given)
  // A follow moves aside what is in its way, instead of failing.
  if (given.exclusive && given.follow && given.output !== undefined) await requireNoEntries(given.output)

  // A ticket gives access to a link of another person's potluck, and is fetched from there.
  if (isForGuest(ref, given)) return await tickets.get(ref, { ...given, requirePlace })
  if (given.follow) return await nameFollows.get(ref, given)

  const options = withFetchLimit({ ...given, onProgress: fetchingAndWriting(given.onProgress) })
  const table = store.table('written')

  const write: Work<Got> = async (content, resolved, signal) => {
    const keepsAttributes = options.preserveMode || options.preserveMtime
    const folders = keepsAttributes ? state.online()?.folders : undefined
    const attributesAt = await attributesOfRef(folders, content, { ref, path: resolved.path, signal })

    // Record where the blocks are in the written files only if they may be served to peers.
    const pieces = resolved.space || resolved.isOutside ? undefined : ports.pieces
    const writeOptions = { ...options, name: lastName(ref), requirePlace, attributesAt, signal }

    const stored = (resolved.space?.store ?? store).readable
    const writeDeps = { table, stored, pieces, clock, random }
    if (since === undefined) return await writeContent(content, resolved, writeDeps, writeOptions)

    // What the open network is asked for is resolved by its own rules.
    const older = options.public ? {} : { resolved: await resolveOlder(reading, since, resolved, { signal }) }
    const oldOptions = { ...older, public: options.public, signal }

    return await readAsAsked(deps, since, 'get', oldOptions, async (oldContent, oldRef) => {
      const before = await oldVersionOf(oldContent, oldRef, signal)
      return await writeContent(content, resolved, writeDeps, { ...writeOptions, before })
    })
  }

  return given.pin ? await writeAndPin(deps, ref, options, write) : await writeOnly(deps, ref, options, write)
}

/** Announces nothing, because that would tell strangers what was read. */
function writeOnly(deps: Deps, ref: string, options: GetOptions, write: Work<Got>): Promise<Got> {
  const { pins } = deps.ports.store

  return readAsAsked(deps, ref, 'get', options, async (content, resolved, signal) => {
    const got = await write(content, resolved, signal)
    if (deps.state.config().network !== 'open') return got

    const isPinned = [resolved.root, CID.parse(got.cid)].some((cid) => pins.get(cid))
    return isPinned ? got : { ...got, pinned: false }
  })
}

async function writeAndPin(deps: Deps, ref: string, options: GetOptions, write: Work<Got>): Promise<Got> {
  // The pin's fetch counts the written blocks again, which must neither be shown nor count against `maxSize`.
  let written: Got | undefined
  const onProgress = (progress: Progress): void => {
    if (!written) options.onProgress?.(progress)
  }

  try {
    // As a 'pin add', the read refuses the content of private folders.
    return await readAsAsked(deps, ref, 'pin add', { ...options, onProgress }, async (content, resolved, signal) => {
      written = await write(content, resolved, signal)
      return await pinWritten(deps, { ref, content, resolved, signal }, written, options)
    })
  } catch (error) {
    throw written && !options.signal?.aborted ? writtenButUnpinned(written, error) : error
  }
}

function requireUpdate(ref: string, options: GetOptions): void {
  if (isForGuest(ref, options)) throw new NodeError('REQUEST_INVALID', sinceWithTicket)
  if (options.delete === false)
    throw new NodeError(
      'REQUEST_INVALID',
      "'since' deletes the files that the new version lacks, so 'delete' cannot be false",
    )
}

async function* cat(reading: Reading, ref: string, options: CatOptions & Passing): AsyncGenerator<Uint8Array> {
  const { offset, length, isPassing = false } = options

  yield* reading.stream(ref, 'cat', options, async function* (content, resolved, signal) {
    const target = await resolvePath(content, resolved, { signal })
    yield* readFile(content, target.cid, { offset, length, isPassing, signal })
  })
}

async function* list(reading: Reading, ref: string, options: ListOptions): AsyncGenerator<Entry> {
  const { recursive = false } = options

  yield* reading.stream(ref, 'ls', options, async function* (content, resolved, signal) {
    const target = await resolvePath(content, resolved, { signal })

    const entries = listDirectory(content, target.cid, { recursive, signal })
    for await (const { name, cid, sizeBytes, declaredBytes, type } of entries) {
      const declared = declaredBytes !== undefined && { declaredSize: declaredBytes }
      yield { name, cid: cid.toString(), size: sizeBytes ?? null, ...declared, type }
    }
  })
}

async function* exportRef(reading: Reading, ref: string, options: LongOptions): AsyncGenerator<Uint8Array> {
  yield* reading.stream(ref, 'export', options, async function* (content, resolved, signal) {
    const target = await resolvePath(content, resolved, { signal })
    await content.fetchDag(target.cid, { signal })
    yield* exportCar(content, [target.cid], { signal })
  })
}

async function* find(
  { state, operations, reading }: Deps,
  ref: string,
  options: LongOptions & KeyOptions & { via?: Found['via'] | undefined },
): AsyncGenerator<Found> {
  const { findProviders } = state.needOnline().components

  yield* operations.stream(options, async function* (signal) {
    const { isByKey, reachesFolder } = options
    const { root, space } = await reading.resolve(ref, { isByKey, reachesFolder, signal })
    // A search would reveal the CID of private content.
    if (space) return

    let isFound = false
    for await (const { peer, addresses, via } of eachPeerOnce(findProviders(root, { signal }), options.via)) {
      isFound = true
      yield { peerId: peer, addresses, via }
    }
    if (isFound) return

    // Finding no provider is an error if members that did not answer may have the content.
    const unavailableError = await reading.doubtOfAbsence({ root, path: [] }, `no reachable peer provides ${root}`, {
      signal,
    })
    if (unavailableError) throw unavailableError
  })
}

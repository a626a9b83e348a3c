// Reads, adds and writes out content for one operation. Blocks come from the store or, when the peer is
// online, from the providers of the root. Without a running peer, a missing block fails with advice to start one.

import { stat } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import type { CID } from 'multiformats/cid'
import { option } from '../../../advice/option.ts'
import type { Added, AddOptions, GetOptions, Got } from '../../../api/content.ts'
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { useFallback } from '../../../base/failures.ts'
import { advise } from '../../../base/suggestions.ts'
import { addStream } from '../../../content/files/add/add.ts'
import { addEntries, type MemoryEntry } from '../../../content/files/add/add-entries.ts'
import type { Tree } from '../../../content/files/read/diff.ts'
import { resolvePath } from '../../../content/files/read/resolve.ts'
import { profileNamed } from '../../../content/files/unixfs/profiles.ts'
import type { Cleared } from '../../../content/files/write/earlier.ts'
import { linksBesidesPieces } from '../../../content/files/write/leaf-groups.ts'
import type { MirrorDeps } from '../../../content/files/write/mirror.ts'
import { updateDirectory } from '../../../content/files/write/update.ts'
import { type WriteOptions, type Written, writeTo } from '../../../content/files/write/write.ts'
import { writeDirectory } from '../../../content/files/write/write-directory.ts'
import type { WrittenPieces } from '../../../content/files/write/written-pieces.ts'
import { type Block, codecs } from '../../../core/block.ts'
import type {
  BlockReader,
  BlockStore,
  DagOptions,
  Fetcher,
  FetchOptions,
  FetchReport,
  FetchSession,
  Lease,
  Passing,
  Using,
} from '../../../core/ports.ts'
import type { Ref } from '../../../core/ref.ts'
import { ExchangeError } from '../../../network/exchange/errors.ts'
import type { LastSupplier } from '../../../network/exchange/last-supplier.ts'
import { NodeError } from '../../home/errors.ts'
import type { Online } from '../../node/online.ts'
import { addLocalPath } from '../local-paths/added-path.ts'
import { pathsOf } from '../local-paths/contents.ts'
import { OfflineContent } from './offline-content.ts'
import { ResumableFetch } from './resumable-fetch.ts'
import { requireWritable } from './size-limit.ts'

export interface Content extends BlockReader, AsyncDisposable {
  /** Ensures that the store has the whole DAG, or only the blocks that `linksOf` selects. */
  fetchDag(cid: CID, options?: DagOptions): Promise<void>
  /** Prefetches: like `fetchDag`, but does not wait for other peers. A missing block is reported when it is read. */
  prefetch(cid: CID, options?: DagOptions): Promise<void>
  report(): FetchReport
  /** The work on the content has failed, so what was fetched should stay for another attempt. */
  noteFailure?(error: unknown): void
}

export interface ContentDeps {
  store: BlockStore
  online: Online | undefined
  /** Use only local blocks. */
  offline?: boolean | undefined
  /** Fetched blocks are only cached, not kept. */
  isPassing?: boolean | undefined
  /** Default: the exchange. */
  fetcher?: Fetcher | undefined
}

export function contentOf(
  deps: ContentDeps,
  { root, lease, ...options }: FetchOptions & { root: CID; lease: Lease },
): Content {
  const { store, online, offline = false } = deps
  if (!online || offline) return new OfflineContent(store, lease, { isOfflineByChoice: offline })

  const { exchange } = online.components
  // If the content is only cached, first ask the peer that supplied the previous read. Do not do so for a dag-pb root,
  // which usually links to more blocks and is worth a full provider search.
  const asksLastSupplier = deps.isPassing && !deps.fetcher && root.code !== codecs.dagPb
  const shortcut = asksLastSupplier ? { root, lastSupplier: exchange.lastSupplier } : undefined

  const resumable = lease.isCache ? undefined : new ResumableFetch(store, { root, lease, signal: options.signal })
  const open = (): FetchSession => {
    resumable?.begin()
    return (deps.fetcher ?? exchange).session(root, lease, options)
  }
  return new OnlineContent(store, open, { shortcut, resumable, pinRoots: lease.pinRoots })
}

/** A shortcut for fetching `root`: ask the peer that supplied the previous read, before searching for providers. */
interface Shortcut {
  root: CID
  lastSupplier: LastSupplier
}

interface OnlineContentOptions {
  shortcut?: Shortcut | undefined
  resumable?: ResumableFetch | undefined
  pinRoots?: Lease['pinRoots']
}

/** Opens its fetch session only when a block is missing, because a session costs more than reading a small file. */
export class OnlineContent implements Content {
  readonly #store: BlockStore
  readonly #openSession: () => FetchSession
  readonly #shortcut: Shortcut | undefined
  readonly #resumable: ResumableFetch | undefined
  readonly #pinRoots: Lease['pinRoots']
  #rootFromShortcut: Block | undefined
  #session: FetchSession | undefined
  readonly #prefetches: Promise<void>[] = []
  #isDisposed = false

  constructor(
    store: BlockStore,
    open: () => FetchSession,
    { shortcut, resumable, pinRoots }: OnlineContentOptions = {},
  ) {
    this.#pinRoots = pinRoots
    this.#resumable = resumable
    this.#shortcut = shortcut
    this.#store = store
    this.#openSession = open
  }

  async get(cid: CID, options: Abortable & Passing = {}): Promise<Block> {
    if (this.#rootFromShortcut?.cid.equals(cid)) return this.#rootFromShortcut
    if (this.#session) return await this.#watched(this.#session.get(cid, options))

    try {
      return await this.#store.get(cid, options)
    } catch {
      // Whether the block is missing or damaged, another peer may have a good copy.
      options.signal?.throwIfAborted()

      if (this.#shortcut?.root.equals(cid)) {
        this.#rootFromShortcut = await this.#shortcut.lastSupplier.get(cid, options)
        if (this.#rootFromShortcut) return this.#rootFromShortcut
      }

      return await this.#watched(this.#requireSession().get(cid, options))
    }
  }

  isKnownLeaf(cid: CID): boolean {
    return this.#store.isKnownLeaf?.(cid) === true
  }

  async use(cid: CID, work: (block: Block) => Promise<void>, options?: Using): Promise<void> {
    const session = this.#requireSession()
    if (session.use) await this.#watched(session.use(cid, work, options))
    else await work(await this.get(cid, options))
  }

  fetchDag(cid: CID, options?: DagOptions): Promise<void> {
    this.#pinRoots?.push(cid)
    return this.#watched(this.#requireSession().fetchDag(cid, options))
  }

  async prefetch(cid: CID, options?: DagOptions): Promise<void> {
    this.#prefetches.push(this.#requireSession().fetchDag(cid, options).catch(useFallback))
  }

  fetchAll(roots: readonly CID[], options?: DagOptions): Promise<void> {
    for (const root of roots) this.#pinRoots?.push(root)
    return this.#watched(this.#requireSession().fetchAll(roots, options))
  }

  report(): FetchReport {
    return this.#session?.report() ?? { blocks: 0, bytes: 0, sources: {} }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isDisposed = true
    // Tell the shortcut who has supplied this read, so that the next read can ask that peer first.
    if (this.#session) this.#shortcut?.lastSupplier.searched(this.#session.report())

    await this.#session?.[Symbol.asyncDispose]()
    await Promise.all(this.#prefetches)
    await this.#resumable?.end(this.report())
  }

  noteFailure(error: unknown): void {
    this.#resumable?.noteFailure(error)
  }

  #watched<T>(fetching: Promise<T>): Promise<T> {
    return this.#resumable?.watch(fetching, () => this.report()) ?? fetching
  }

  #requireSession(): FetchSession {
    // A session opened after disposal would never be closed.
    if (this.#isDisposed && !this.#session) throw new NodeError('STOPPING', 'this read has already ended')

    this.#session ??= this.#openSession()
    return this.#session
  }
}

/** The CID that a REF resolves to. A REF without a path needs no reads. */
export async function rootOf(content: BlockReader, ref: Ref, signal: AbortSignal): Promise<CID> {
  if (ref.path.length === 0) return ref.root

  const target = await resolvePath(content, ref, { signal })
  return target.cid
}

/** The version that `since` names. If one of its blocks is gone, the error says how to do without it. */
export async function oldVersionOf(content: BlockReader, ref: Ref, signal: AbortSignal): Promise<Tree> {
  const explain = (error: unknown): never => {
    if (codeOf(error) !== 'NO_PROVIDERS') throw error
    const why = advise`the old version ${ref.root} is not available; get all of the content, without ${option('since')}`
    throw new ExchangeError('NO_PROVIDERS', why, { retryable: true, cause: error })
  }

  const reader: BlockReader = { get: (cid, options) => content.get(cid, options).catch(explain) }
  return { reader, root: await rootOf(reader, ref, signal) }
}

/** A path of this machine, a stream, or a directory in memory. */
export type Source = string | AsyncIterable<Uint8Array> | { directory: AsyncIterable<MemoryEntry> }

type AddContentOptions = AddOptions & { profile: string }
type AddContentDeps = Parameters<typeof addLocalPath>[0]

/** Writes a source's blocks, without pinning or flushing them. Throws as `addLocalPath` does. */
export async function addContent(
  deps: AddContentDeps,
  source: Source,
  options: AddContentOptions,
): Promise<{ cid: CID; dagBytes: number; added: Omit<Added, 'cid'> }> {
  const written = await writeSource(deps, source, options)
  const { cid, dagBytes, sizeBytes, blocks, skipped, hidden, misnamed } = written
  const path = typeof source === 'string' ? source : '-'
  const added: Omit<Added, 'cid'> = { path, size: sizeBytes, blocks, skipped, hidden, misnamed }

  for (const reason of ['ignored', 'privateFolders'] as const) {
    const paths = 'withheld' in written ? written.withheld[reason] : []
    if (paths.length > 0) added[reason] = pathsOf(paths)
  }
  return { cid, dagBytes, added }
}

function writeSource(
  deps: AddContentDeps,
  source: Source,
  options: AddContentOptions,
): ReturnType<typeof addLocalPath> | ReturnType<typeof addEntries> {
  const common = { profile: profileNamed(options.profile), signal: options.signal, onProgress: options.onProgress }

  if (typeof source === 'string') {
    const { reference = false, hidden = false, ignore = [], preserveMode, preserveMtime } = options
    // Computing a CID stores nothing that would need a confirmation.
    const yes = options.yes || options.onlyHash
    return addLocalPath(deps, source, { ...common, reference, hidden, ignore, yes, preserveMode, preserveMtime })
  }

  if (Symbol.asyncIterator in source) return addStream(deps, source, common)
  return addEntries(deps, source.directory, common)
}

interface WriteContentDeps extends MirrorDeps {
  /** Records where blocks are in the written files, since those blocks (*pieces*) bypass the store. */
  pieces: WrittenPieces | undefined
  clock: Clock
}

interface WriteContentOptions extends GetOptions, Pick<WriteOptions, 'attributesAt' | 'limitAttributes'> {
  name: string
  /** The content that `since` names. */
  before?: Tree | undefined
  requirePlace?: (path: string) => Promise<void>
}

/** Fetches a REF's content and writes it to `output`, or to `name` in the working directory. Throws like `writeTo`. */
export async function writeContent(
  content: Content,
  resolved: Ref,
  deps: WriteContentDeps,
  options: WriteContentOptions,
): Promise<Got> {
  const { output, name, requirePlace, maxSize, before, signal } = options
  const startMs = deps.clock.monotonicMs()

  const target = await resolvePath(content, resolved, { signal })
  if (maxSize !== undefined) {
    // The content passes through the store, so that nothing is written unless all of it fits.
    await content.fetchDag(target.cid, { signal })
    await requireWritable(content, target.cid, { maxSize, signal })
  }

  // Prefetch the directory structure, which is faster in one batch. File contents are written as they arrive.
  if (!before) await content.prefetch(target.cid, { signal, linksOf: linksBesidesPieces })

  const path = resolve(await pathToWrite({ output, name, isFile: target.type === 'file' && !options.exclusive }))
  await requirePlace?.(path)

  const after = { reader: content, root: target.cid }
  let written: Written & Partial<Cleared>
  if (before) written = await updateDirectory(deps, { before, after }, path, options)
  else if (target.type === 'directory') written = await writeDirectory(deps, after, path, options)
  else written = await writeTo({ ...deps, reader: content }, target.cid, path, options)

  const { removed, foreign } = written
  return {
    cid: target.cid.toString(),
    path: written.path,
    size: written.sizeBytes,
    seconds: (deps.clock.monotonicMs() - startMs) / 1000,
    sources: content.report().sources,
    // What was cleared is reported only if the caller has asked for the deletion.
    ...((options.delete || before) && foreign && { removed, foreign }),
  }
}

/** Like `cp`: if the destination of a file is a directory, the file is written into it under its own name. */
async function pathToWrite(target: { output: string | undefined; name: string; isFile: boolean }): Promise<string> {
  const destination = target.output ?? target.name
  const goesInside = target.isFile && (await isDirectory(destination))

  return goesInside ? join(destination, target.name) : destination
}

async function isDirectory(path: string): Promise<boolean> {
  return await stat(path).then(
    (stats) => stats.isDirectory(),
    () => false,
  )
}

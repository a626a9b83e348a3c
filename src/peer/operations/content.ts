// Content for one operation: blocks of the store and, when the peer is online, of whoever provides the root. Without a
// running peer a block that is not here cannot be had, and the error says so.

import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { Added, AddOptions, GetOptions, Got, Imported } from '../../api/content.ts'
import type { LongOptions } from '../../api/operation.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import type { Random } from '../../base/random.ts'
import { type Block, codecs } from '../../core/block.ts'
import type {
  BlockReader,
  BlockStore,
  BlockWriter,
  DagOptions,
  Fetcher,
  FetchOptions,
  FetchReport,
  FetchSession,
  Lease,
  Passing,
  Table,
  Using,
} from '../../core/ports.ts'
import type { Ref } from '../../core/ref.ts'
import type { LastSupplier } from '../../network/exchange/last-supplier.ts'
import { addPath, addStream } from '../../content/files/add/add.ts'
import { addEntries, type MemoryEntry } from '../../content/files/add/add-entries.ts'
import { importCar } from '../../content/files/read/car.ts'
import { measureDag } from '../../content/files/read/dag.ts'
import { resolvePath } from '../../content/files/read/resolve.ts'
import { profileNamed } from '../../content/files/unixfs/profiles.ts'
import { clearEarlier } from '../../content/files/write/earlier.ts'
import { linksBesidesPieces } from '../../content/files/write/leaf-groups.ts'
import { PlacedFiles } from '../../content/files/write/placed.ts'
import { type WriteOptions, writeTo } from '../../content/files/write/write.ts'
import type { WrittenPieces } from '../../content/files/write/written-pieces.ts'
import { NodeError } from '../home/errors.ts'
import type { Online } from '../node/online.ts'

export interface Content extends BlockReader, AsyncDisposable {
  /** Makes sure that every block at and below is in the store, or those that `linksOf` leads to. */
  bring(cid: CID, options?: DagOptions): Promise<void>
  /** The same for whoever reads them next, and hears then what is missing: it does not wait for what comes from others. */
  bringAhead(cid: CID, options?: DagOptions): Promise<void>
  report(): FetchReport
}

export interface ContentDeps {
  store: BlockStore
  online: Online | undefined
  /** The caller wants only what is here. */
  offline?: boolean | undefined
  /** What is fetched is only cached. */
  isPassing?: boolean | undefined
  /** Default: the exchange. */
  fetcher?: Fetcher | undefined
}

export function contentOf(
  deps: ContentDeps,
  { root, lease, ...options }: FetchOptions & { root: CID; lease: Lease },
): Content {
  const { store, online, offline = false } = deps
  if (!online || offline) return offlineContent(store, lease, offline)
  const { exchange } = online.components
  // A file or directory of several blocks is worth a search for all its providers.
  const mayGuess = deps.isPassing && !deps.fetcher && root.code !== codecs.dagPb
  const open = (): FetchSession => (deps.fetcher ?? exchange).session(root, lease, options)
  return new OnlineContent(store, open, mayGuess ? { root, lastSupplier: exchange.lastSupplier } : undefined)
}

interface Guess {
  root: CID
  lastSupplier: LastSupplier
}

/** What is here is read without a session with others, which costs more than a small file: the first block that is missing opens it. */
class OnlineContent implements Content {
  readonly #store: BlockStore
  readonly #open: () => FetchSession
  readonly #guess: Guess | undefined
  #guessed: Block | undefined
  #session: FetchSession | undefined
  readonly #ahead: Promise<void>[] = []
  #isOver = false

  constructor(store: BlockStore, open: () => FetchSession, guess: Guess | undefined) {
    this.#guess = guess
    this.#store = store
    this.#open = open
  }

  async get(cid: CID, options: Abortable & Passing = {}): Promise<Block> {
    if (this.#guessed?.cid.equals(cid)) return this.#guessed
    if (this.#session) return await this.#session.get(cid, options)
    try {
      return await this.#store.get(cid, options)
    } catch {
      // Whatever is wrong with the block, another one may come from somebody.
      options.signal?.throwIfAborted()
      if (!this.#guess?.root.equals(cid)) return await this.#opened().get(cid, options)
      this.#guessed = await this.#guess.lastSupplier.get(cid, options)
      return this.#guessed ?? (await this.#opened().get(cid, options))
    }
  }

  async use(cid: CID, work: (block: Block) => Promise<void>, options?: Using): Promise<void> {
    const session = this.#opened()
    if (session.use) await session.use(cid, work, options)
    else await work(await session.get(cid, options))
  }

  bring(cid: CID, options?: DagOptions): Promise<void> {
    return this.#opened().fetchDag(cid, options)
  }

  async bringAhead(cid: CID, options?: DagOptions): Promise<void> {
    this.#ahead.push(this.bring(cid, options).catch(() => {}))
  }

  bringAll(roots: readonly CID[], options?: DagOptions): Promise<void> {
    return this.#opened().bringAll(roots, options)
  }

  report(): FetchReport {
    return this.#session?.report() ?? { blocks: 0, bytes: 0, sources: {} }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true
    if (this.#session) this.#guess?.lastSupplier.searched(this.#session.report())
    await this.#session?.[Symbol.asyncDispose]()
    await Promise.all(this.#ahead)
  }

  #opened(): FetchSession {
    // Nobody would end one that is opened by now.
    if (this.#isOver && !this.#session) throw new NodeError('STOPPING', 'this content is no longer read')
    this.#session ??= this.#open()
    return this.#session
  }
}

function offlineContent(store: BlockStore, lease: Lease, isChosen: boolean): Content {
  const get = async (cid: CID, options?: Abortable & Passing) => {
    try {
      return await store.get(cid, options)
    } catch (error) {
      if (isChosen || codeOf(error) !== 'NOT_FOUND') throw error
      const why = `${cid} is not in this store, and no peer is running: start one with 'potluck start'`
      throw new NodeError('NO_PEER', why, { cause: error })
    }
  }
  const bringHere = async (roots: readonly CID[], { signal, linksOf, copiesReferences }: DagOptions = {}) => {
    await using writer = store.writer(lease)
    const touch = (cid: CID) => !(copiesReferences && store.isReference?.(cid)) && writer.touch(cid)
    // Every block is touched, so that the lease keeps it; leaves need not be read for that, unless they lie in a user's file. There
    // they stay if the caller leaves any out: those are what it reads by itself.
    const reader = {
      get: async (cid: CID, options?: Abortable) => {
        const isKept = touch(cid)
        const block = await get(cid, options)
        if (!isKept) await writer.put(block, options)
        return block
      },
      sizeOf: (cid: CID) => (touch(cid) || linksOf ? store.sizeOf(cid) : undefined),
    }
    for (const root of roots) await measureDag(reader, root, { signal })
    await writer.flush({ signal })
  }
  return {
    get,
    bring: (root, options) => bringHere([root], options),
    async bringAll(roots, { isKept = true, onLeaf, copiesReferences, signal } = {}) {
      if (isKept) return await bringHere(roots, { copiesReferences, signal })
      for (const cid of roots) onLeaf?.(cid, await get(cid, { signal }))
    },
    bringAhead: (root, options) => bringHere([root], options),
    report: () => ({ blocks: 0, bytes: 0, sources: {} }),
    [Symbol.asyncDispose]: async () => {},
  }
}

/** What a REF stands for. Nothing is read for one without a path. */
export async function rootOf(content: Content, ref: Ref, signal: AbortSignal): Promise<CID> {
  return ref.path.length === 0 ? ref.root : (await resolvePath(content, ref, { signal })).cid
}

/** A path of this machine, a stream, or a directory in memory. */
export type Source = string | AsyncIterable<Uint8Array> | { directory: AsyncIterable<MemoryEntry> }

/** The caller flushes the writer. `except` is never taken. */
export async function addContent(
  writer: BlockWriter,
  source: Source,
  options: AddOptions & { profile: string; except: string },
): Promise<{ cid: CID; dagBytes: number; added: Omit<Added, 'cid'> }> {
  const { hidden = false, ignore = [], reference = false, except, signal, onProgress } = options
  const { preserveMode, preserveMtime } = options
  const common = { profile: profileNamed(options.profile), signal, onProgress }
  const added =
    typeof source === 'string'
      ? await addPath({ writer }, source, {
          ...common,
          reference,
          hidden,
          ignore,
          except,
          preserveMode,
          preserveMtime,
        })
      : Symbol.asyncIterator in source
        ? await addStream({ writer }, source, common)
        : await addEntries({ writer }, source.directory, common)
  const { cid, dagBytes, sizeBytes: size, blocks, skipped, hidden: leftOut, misnamed } = added
  const path = typeof source === 'string' ? source : '-'
  return { cid, dagBytes, added: { path, size, blocks, skipped, hidden: leftOut, misnamed } }
}

/** Takes the blocks of a CAR, durably, and has its roots kept if there is a way to. */
export async function importContent(
  deps: ContentDeps,
  car: AsyncIterable<Uint8Array>,
  {
    pin,
    signal,
    onProgress,
  }: LongOptions & { pin: ((root: CID) => Promise<{ note?: string | undefined }>) | undefined },
): Promise<Imported[]> {
  using lease = deps.store.lease('import')
  await using writer = deps.store.writer(lease)
  const { roots, blocks, sizeBytes } = await importCar({ writer }, car, { signal, onProgress })
  await writer.flush({ signal })
  const imported: Imported[] = []
  for (const root of roots) {
    const one = { cid: root.toString(), blocks, bytes: sizeBytes }
    imported.push(one)
    if (!pin) continue
    // A CAR may hold part of a DAG; a pin promises all of it.
    await using content = contentOf(deps, { root, lease, signal, onProgress })
    await content.bring(root, { signal })
    const { note } = await pin(root)
    if (note !== undefined) Object.assign(one, { note })
  }
  return imported
}

/** Brings what a REF means and writes it to `output`, or under `name` in the working folder. Throws what `writeTo` throws. */
export async function writeContent(
  content: Content,
  resolved: Ref,
  { random, clock, table, pieces }: { random: Random; clock: Clock; table: Table; pieces: WrittenPieces | undefined },
  {
    output,
    name,
    overwrite = false,
    delete: remove = false,
    preserveMode,
    preserveMtime,
    requirePlace,
    attributesAt,
    signal,
    onProgress,
  }: GetOptions & Pick<WriteOptions, 'attributesAt'> & { name: string; requirePlace?: (path: string) => Promise<void> },
): Promise<Got> {
  const startMs = clock.monotonicMs()
  const placed = new PlacedFiles()
  const target = await resolvePath(content, resolved, { signal })
  // Folders come faster all together. The bytes of files are written while they come.
  await content.bringAhead(target.cid, { signal, linksOf: linksBesidesPieces })
  const named = output ?? name
  // As `cp` does: a file given a folder goes into it under its own name.
  const path = target.type === 'file' && (await isFolder(named)) ? join(named, name) : named
  await requirePlace?.(path)
  const written = await writeTo({ reader: content, random, pieces }, target.cid, path, {
    signal,
    onProgress,
    overwrite,
    preserveMode,
    preserveMtime,
    attributesAt,
    placed,
  })
  const clearing = { placed, remove, signal }
  const cleared =
    target.type === 'directory' &&
    (await clearEarlier(
      { reader: content, table, random },
      await content.get(target.cid, { signal }),
      written.path,
      clearing,
    ))
  return {
    cid: target.cid.toString(),
    path: written.path,
    size: written.sizeBytes,
    seconds: (clock.monotonicMs() - startMs) / 1000,
    sources: content.report().sources,
    ...(remove && cleared),
  }
}

async function isFolder(path: string): Promise<boolean> {
  return await stat(path).then(
    (stats) => stats.isDirectory(),
    () => false,
  )
}

// One edit of a directory, up to the moment at which the new tree is completely stored. Until the run is disposed of,
// garbage collection keeps the original tree, the linked content and all new blocks, so the caller pins before that.

import type { CID } from 'multiformats/cid'
import type { DirPutOptions } from '../../../api/dir.ts'
import { Scope } from '../../../base/scope.ts'
import { addStream } from '../../../content/files/add/add.ts'
import { entryOf, type StoredEntry, TreeEdit } from '../../../content/files/edit/tree-edit.ts'
import { recordingReader, resolvePath } from '../../../content/files/read/resolve.ts'
import { type Profile, profileNamed, unixfsV0, unixfsV1 } from '../../../content/files/unixfs/profiles.ts'
import type { Store } from '../../../content/store/open.ts'
import { type Block, isPrivateBlock } from '../../../core/block.ts'
import type { BlockReader, BlockWriter, Lease } from '../../../core/ports.ts'
import { formatRef, type Ref } from '../../../core/ref.ts'
import { addLocalPath } from '../../ground/local-paths/added-path.ts'
import { noteOpened, type PinningDeps } from '../../ground/pins/pinning-deps.ts'
import { vouchForRef } from '../../ground/pins/withheld-blocks.ts'
import { type Content, contentOf } from '../../ground/reading/content.ts'
import type { KeyOptions, Reading, Resolved } from '../../ground/reading/reading.ts'
import { withFetchLimit } from '../../ground/reading/size-limit.ts'
import { NodeError } from '../../home/errors.ts'
import type { Home } from '../../home/home.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'
import type { Change } from './changes.ts'

export interface EditRunDeps extends Pick<OnlineDeps, 'readable'> {
  store: Store
  home: Home
  reading: Reading
  needOnline: () => Online
  pinning: () => PinningDeps
}

export type EditOptions = DirPutOptions & KeyOptions & { signal: AbortSignal }

export class EditRun implements AsyncDisposable {
  readonly #deps: EditRunDeps
  readonly #options: EditOptions
  readonly #resources = new Scope()
  readonly #lease: Lease
  readonly #writer: BlockWriter
  readonly #targets: { resolved: Resolved; cid: CID }[] = []
  readonly #read: Block[] = []
  /** The entries that `hidden` and the other rules of `add` have left out of a source directory. */
  readonly leftOut = { hidden: 0, skipped: 0, ignored: 0, privateFolders: 0 }

  constructor(deps: EditRunDeps, options: EditOptions) {
    this.#deps = deps
    this.#options = withFetchLimit(withFetchLimit(options), 'reading')
    this.#lease = this.#resources.use(deps.readable.lease('dir edit', { isForPin: true }))
    this.#writer = this.#resources.use(deps.readable.writer(this.#lease))
  }

  /** Applies the changes, fetches what the new tree lacks here, and returns its root. */
  async apply(ref: string, changes: readonly Change[]): Promise<CID> {
    const { signal, deployment } = this.#options

    const resolved = await this.#resolve(ref)
    if (resolved.folder !== undefined)
      throw new NodeError(
        'REQUEST_INVALID',
        `'${ref}' belongs to a folder, which an edit by CID would leave unchanged; use the folder's own operations (folder put, mkdir, mv and delete), or edit a copy as ${formatRef(resolved)}`,
      )

    await using content = this.#contentAt(resolved)
    const reader = this.#readerOf(content)
    const { block: original } = await resolvePath(reader, resolved, { signal })

    const profile = this.#profileFor(original.cid)
    const put = (block: Block): Promise<void> => {
      deployment?.built(block.cid)
      return this.#writer.put(block, { signal })
    }
    const tree = new TreeEdit({ profile, reader, writer: { put } }, original)
    deployment?.builtFrom(original.cid)

    for (const change of changes) {
      signal.throwIfAborted()
      await this.#applyOne(tree, change, profile)
    }

    const root = await tree.finish()
    await this.#writer.flush({ signal })
    await this.#complete(content, root)

    await noteOpened(this.#deps.pinning(), this.#read, { signal })

    // Last, because their pins can end while a change is still being uploaded.
    for (const named of [{ resolved, cid: original.cid }, ...this.#targets])
      await vouchForRef(this.#deps.pinning(), named.resolved, { cid: named.cid, signal })

    return root
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.close()
  }

  async #applyOne(tree: TreeEdit, change: Change, profile: Profile): Promise<void> {
    switch (change.kind) {
      case 'put':
        return await tree.set(change.path, await this.#add(change.source, profile))
      case 'link':
        return await tree.set(change.path, await this.#fetchTarget(change.target))
      case 'makeDirectory':
        return await tree.makeDirectory(change.path)
      case 'move':
        return await tree.move(change.path, change.to)
      case 'delete':
        return await tree.delete(change.path)
    }
  }

  #profileFor(directory: CID): Profile {
    const { profile } = this.#options
    if (profile !== undefined) return profileNamed(profile)

    return directory.version === 0 ? unixfsV0 : unixfsV1
  }

  async #add(source: string | AsyncIterable<Uint8Array>, profile: Profile): Promise<Required<StoredEntry>> {
    const { home, store, readable } = this.#deps
    const { signal, onProgress, hidden = false, ignore = [], yes, preserveMode, preserveMtime } = this.#options
    const writer = this.#writer
    const common = { profile, signal, onProgress }

    if (typeof source !== 'string') {
      const { cid, tsize } = await addStream({ writer }, source, common)
      this.#options.deployment?.sentDag(cid)
      return { cid, tsize, isDirectory: false }
    }

    const rules = { hidden, ignore, yes, preserveMode, preserveMtime }
    const added = await addLocalPath({ home, store, writer }, source, { ...common, ...rules })
    if (added.misnamed > 0)
      throw new NodeError('ADD_INCOMPLETE', `'${source}' has names that are not UTF-8; rename them, or ignore them`)

    this.leftOut.hidden += added.hidden
    this.leftOut.skipped += added.skipped
    this.leftOut.ignored += added.withheld.ignored.length
    this.leftOut.privateFolders += added.withheld.privateFolders.length

    await writer.flush({ signal })
    return entryOf(await readable.get(added.cid, { signal }))
  }

  /** A target is fetched by itself, because its providers may differ from those of the directory. */
  async #fetchTarget(ref: string): Promise<Required<StoredEntry>> {
    const resolved = await this.#resolve(ref)
    await using content = this.#contentAt(resolved)

    const { block } = await resolvePath(this.#readerOf(content), resolved, { signal: this.#options.signal })
    const entry = entryOf(block)
    this.#options.deployment?.builtFrom(entry.cid)
    await this.#complete(content, entry.cid)
    this.#targets.push({ resolved, cid: entry.cid })
    return entry
  }

  /** Refuses private content: fetching it would reveal its CID, and pinning it would store it unencrypted. */
  async #resolve(ref: string): Promise<Resolved> {
    const { isByKey, reachesFolder, signal } = this.#options
    const resolved = await this.#deps.reading.resolve(ref, { isLasting: true, isByKey, reachesFolder, signal })
    if (!resolved.space && !isPrivateBlock(resolved.root)) return resolved

    throw new NodeError('REQUEST_INVALID', `'${ref}' is in a private folder, so it cannot be edited by CID or linked`)
  }

  /** Nothing may keep the DAG but this run: its pin can end while a change is still being uploaded. */
  #contentAt({ root }: Ref): Content {
    const { store, readable, needOnline } = this.#deps
    const { signal, onProgress } = this.#options

    this.#resources.use(store.whole.keep(root))
    return contentOf({ store: readable, online: needOnline() }, { root, lease: this.#lease, signal, onProgress })
  }

  /** Checks each block before it is fetched, since a directory that a client has stored can link to anything. */
  #readerOf(content: Content): BlockReader {
    const { signal } = this.#options

    const get = async (cid: CID): Promise<Block> => {
      if (!this.#deps.reading.isHere(cid) || isPrivateBlock(cid)) await this.#resolve(cid.toString())
      return await content.get(cid, { signal })
    }
    return recordingReader({ get }, this.#read)
  }

  /** Fetches and leases a DAG, except for the parts that recent fetches have found complete. */
  async #complete(content: Content, root: CID): Promise<void> {
    const { store, reading } = this.#deps
    const shortcuts = this.#resources.use(store.whole.shortcuts({ isHeld: false }))

    await content.fetchDag(root, { signal: this.#options.signal, linksOf: reading.linksFor(this.#options), shortcuts })
  }
}

// Reads content by REF, the text that names it, such as a CID or a folder's name with a path. Each read is one
// operation of the peer: it resolves the REF, takes a lease against garbage collection, and fetches missing blocks. It
// is aborted by the caller's signal, or when the peer stops.

import type { CID } from 'multiformats/cid'
import type { LongOptions } from '../../../api/operation.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import { PinsError } from '../../../content/pins/errors.ts'
import { pinKey, pinOf, pinPrefix } from '../../../content/pins/pin.ts'
import { type Block, isPrivateBlock } from '../../../core/block.ts'
import { acceptPartial, Inconclusive } from '../../../core/inconclusive.ts'
import type { BlockStore, FetchOptions } from '../../../core/ports.ts'
import type { Ref } from '../../../core/ref.ts'
import type { Space } from '../../../folders/private/private-folder.ts'
import type { Config } from '../../home/config.ts'
import { dnslinksIn } from '../../home/dnslinks.ts'
import { NodeError } from '../../home/errors.ts'
import type { Takedowns } from '../../node/deny/takedowns.ts'
import type { Online } from '../../node/online.ts'
import type { Operations } from '../in-flight.ts'
import type { DeployOptions } from '../pins/deployment.ts'
import { type Content, contentOf } from './content.ts'
import { FolderLookup } from './folder-lookup.ts'
import {
  cacheOnlyReads,
  type KeyLimits,
  type LookupLimits,
  type ResolveOptions,
  refusePrivateBlock,
  refusePrivateFolder,
  refuseSecrets,
  resolveOptionsFor,
  revealingOperations,
} from './read-rules.ts'
import { type MatchedRef, resolveRef } from './refs.ts'

export interface ReadingDeps {
  readable: BlockStore
  operations: Operations
  config: () => Pick<Config, 'dnslinks'>
  online: () => Online | undefined
}

export interface Resolved extends MatchedRef {
  /** The private folder that contains the content, if any. */
  space?: Space | undefined
}

export interface KeyOptions extends DeployOptions, KeyLimits {}

export interface ReadOptions extends LongOptions, KeyOptions, LookupLimits, Pick<FetchOptions, 'patienceMs'> {
  /** The resolved REF, if the caller already has it. */
  resolved?: Resolved
}

export class Reading {
  readonly #store: BlockStore
  readonly #operations: Operations
  readonly #online: () => Online | undefined
  readonly #config: ReadingDeps['config']
  /** The parsed `dnslinks` setting, and the value from which it was parsed. */
  #dnslinks: { from: readonly string[]; links: ReadonlyMap<string, string> } = { from: [], links: new Map() }

  constructor({ readable, operations, config, online }: ReadingDeps) {
    this.#store = readable
    this.#operations = operations
    this.#online = online
    this.#config = config
  }

  /** The `dnslinks` setting, as a map from each DNS name to its target. */
  get dnslinks(): ReadonlyMap<string, string> {
    const { dnslinks } = this.#config()
    if (this.#dnslinks.from !== dnslinks) this.#dnslinks = { from: dnslinks, links: dnslinksIn(dnslinks) ?? new Map() }
    return this.#dnslinks.links
  }

  /** Throws as `resolveRef` does. */
  async resolve(ref: string, options: ResolveOptions): Promise<Resolved> {
    const { isAnonymous = false, isByKey, reachesFolder, offline, isLasting, restrict, signal } = options

    refuseSecrets(ref)

    const online = this.#online()
    const folders = isByKey ? undefined : online?.folders
    const lookup = new FolderLookup(folders)

    let resolvers = online && lookup.resolvers(online, { offline, reachesFolder })
    if (resolvers && restrict) resolvers = restrict(resolvers)

    // `resolveRef` accepts a root that `isHere`, even if a member that does not answer may have a better match.
    const isHere = (root: CID): boolean => {
      if (lookup.hasFound(root)) return true
      return !isLasting && this.#store.has(root)
    }
    const resolved = await resolveRef(ref, resolvers && { ...resolvers, isHere }, { signal, dnslinks: this.dnslinks })
    if (isByKey) refusePrivateBlock(resolved.root)

    // Find the private folder that has the content, if there is one.
    if (lookup.hasFound(resolved.root)) return { ...resolved, space: lookup.space }
    if (isAnonymous || this.#store.has(resolved.root)) return resolved

    // Check private folders before the network: a search would reveal a private CID to other machines.
    const space = folders?.privateWith(resolved.root)
    return space ? { ...resolved, space } : resolved
  }

  /** The links of a block to be pinned. Throws if one is in a private folder, as fetching it would reveal its CID. */
  readonly plainLinks = (block: Block): CID[] => {
    const links = linksOf(block)
    const folders = this.#online()?.folders

    const isPrivate = (cid: CID) => isPrivateBlock(cid) || (!this.#store.has(cid) && folders?.privateWith(cid))
    const privateLink = links.find(isPrivate)
    if (!privateLink) return links

    const why = `${privateLink} is in a private folder, so a pin cannot link to it; adding the file publishes it unencrypted`
    throw new NodeError('REQUEST_INVALID', why)
  }

  /** `plainLinks`, except that a caller with a key must not learn that a private folder has a file. */
  linksFor({ isByKey }: KeyOptions): (block: Block) => CID[] {
    return isByKey ? (block) => linksOf(block).map(refusePrivateBlock) : this.plainLinks
  }

  /** For requests of strangers, which must pass one of its guards. Undefined while the peer is offline. */
  async takedowns(options: Abortable): Promise<Takedowns | undefined> {
    const takedowns = this.#online()?.components.takedowns
    await takedowns?.ready(options)
    return takedowns
  }

  /** Whether a block can be read locally. */
  isHere(cid: CID): boolean {
    return this.#store.has(cid)
  }

  /** Runs `work` on the content of a REF. `reason` is the name of the operation, such as 'cat'. */
  run<T>(
    ref: string,
    reason: string,
    options: ReadOptions,
    work: (content: Content, resolved: Resolved, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    return this.#operations.run(options, async (signal) => {
      await using opened = await this.#open(ref, reason, { ...options, signal })
      try {
        return await work(opened.content, opened.resolved, signal)
      } catch (error) {
        opened.content.noteFailure?.(error)
        throw await this.#explainNotFound(error, opened.resolved, signal)
      }
    })
  }

  /** Like `run`, for work that streams its results. */
  async *stream<T>(
    ref: string,
    reason: string,
    options: ReadOptions,
    work: (content: Content, resolved: Ref, signal: AbortSignal) => AsyncIterable<T>,
  ): AsyncGenerator<T> {
    const open = (signal: AbortSignal) => this.#open(ref, reason, { ...options, signal })
    const explainNotFound = this.#explainNotFound.bind(this)

    yield* this.#operations.stream(options, async function* (signal) {
      await using opened = await open(signal)
      try {
        yield* work(opened.content, opened.resolved, signal)
      } catch (error) {
        throw await explainNotFound(error, opened.resolved, signal)
      }
    })
  }

  /** Replaces "not found" by "unavailable" if members that do not answer may have the path or the content. */
  async #explainNotFound(error: unknown, resolved: Resolved, signal: AbortSignal): Promise<unknown> {
    if (codeOf(error) === 'PATH_NOT_FOUND') return resolved.doubt ?? error
    if (codeOf(error) !== 'NO_PROVIDERS') return error

    return (await this.doubtOfAbsence(resolved, sentenceOf(error), { signal })) ?? error
  }

  /**
   * Returns an error if content that was not found may still exist: a member that did not answer has a copy of it, or
   * so many did not answer that its pin may be unknown. Undefined if the absence is certain.
   */
  async doubtOfAbsence({ root, space }: Resolved, failure: string, { signal }: Abortable): Promise<Error | undefined> {
    const components = this.#online()?.components
    if (components?.members.standing !== 'member' || components.records.ownsAll()) return undefined

    // Ask for the content's pin. A private CID must not reach other members, so in that case ask for an arbitrary pin
    // instead. The answer then shows only which members are silent.
    const isPrivate = space !== undefined || isPrivateBlock(root)
    const key = isPrivate ? undefined : pinKey(root)
    const listing = await components.records.list(key ?? pinPrefix, { limit: 1, signal })
    const { entries, unreached } = acceptPartial(listing)

    const record = entries.find((entry) => entry.key === key)
    const pin = record && pinOf(record)
    const sources = pin ? [...pin.holders, ...pin.pinRequests.map(({ by }) => by)] : []
    const hasSilentSource = sources.some((peer) => unreached.includes(peer))
    const mayExist = listing instanceof Inconclusive || hasSilentSource
    if (!mayExist) return undefined

    const why = `${unreached.length} of the members did not answer, and may have the content: ${failure}`
    return new PinsError('PINS_UNREACHED', why, { retryable: true })
  }

  async #open(
    ref: string,
    reason: string,
    options: ReadOptions,
  ): Promise<{ content: Content; resolved: Resolved } & AsyncDisposable> {
    const { signal, onProgress, patienceMs, offline } = options

    const resolved = options.resolved ?? (await this.resolve(ref, resolveOptionsFor(reason, options)))
    const { root, space } = resolved
    if (revealingOperations.has(reason)) refusePrivateFolder(ref, resolved)

    if (offline) await this.#online()?.components.exchange.lastSupplier.cached(root, { signal })

    const store = space?.store.readable ?? this.#store
    const isPassing = cacheOnlyReads.has(reason)
    const lease = store.lease(`${reason} ${ref}`, { isCache: isPassing, isForPin: reason === 'pin add' })
    const deps = { store, online: this.#online(), offline, isPassing, fetcher: space?.fetcher }
    const content = contentOf(deps, { root, lease, signal, onProgress, patienceMs })

    return {
      content,
      resolved,
      async [Symbol.asyncDispose]() {
        // The lease ends after the content is closed, even if closing fails.
        using _lease = lease
        await content[Symbol.asyncDispose]()
      },
    }
  }
}

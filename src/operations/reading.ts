// Reading content by REF, each time as one operation of the peer: what the REF means is found out, a lease keeps what is read from a
// collection, and blocks that are not here are fetched. It ends with the caller's signal, and when the peer stops.
import type { CID } from 'multiformats/cid'
import type { LongOptions } from '../api/operation.ts'
import type { Abortable } from '../base/abort.ts'
import type { BlockStore, FetchOptions } from '../core/ports.ts'
import type { Ref } from '../core/ref.ts'
import type { Config } from '../home/config.ts'
import { dnslinksIn } from '../home/dnslinks.ts'
import type { Online } from '../node/online.ts'
import { type Content, contentOf } from './content.ts'
import { namersOf } from './names.ts'
import type { Operations } from './operations.ts'
import { resolveRef } from './refs.ts'

export interface ReadingDeps {
  readable: BlockStore
  operations: Operations
  peer: { readonly settings: Pick<Config, 'dnslinks'> }
}

/** Operations that use each block as it arrives, so that what they fetch is only cached. The others rely on the store keeping it. */
const passingReads = new Set(['cat', 'ls', 'gateway', 'link download'])

export class Reading {
  readonly #store: BlockStore
  readonly #operations: Operations
  readonly #online: () => Online | undefined
  readonly #peer: ReadingDeps['peer']
  #dnslinks: { from: readonly string[]; links: ReadonlyMap<string, string> } = { from: [], links: new Map() }

  constructor({ readable, operations, peer }: ReadingDeps, online: () => Online | undefined) {
    this.#store = readable
    this.#operations = operations
    this.#online = online
    this.#peer = peer
  }

  /** What DNS names stand for. */
  get dnslinks(): ReadonlyMap<string, string> {
    const { dnslinks } = this.#peer.settings
    if (this.#dnslinks.from !== dnslinks) this.#dnslinks = { from: dnslinks, links: dnslinksIn(dnslinks) ?? new Map() }
    return this.#dnslinks.links
  }

  /** Throws as `resolveRef` does. */
  resolve(ref: string, options: Abortable): Promise<Ref> {
    const online = this.#online()
    const namers = online && namersOf(online.components, online.folders)
    return resolveRef(ref, namers, { ...options, dnslinks: this.dnslinks })
  }

  /** Whether a block can be read without asking anybody. */
  isHere(cid: CID): boolean {
    return this.#store.has(cid)
  }

  /** Does some work with the content of a REF. `reason` is what the work is called. */
  run<T>(
    ref: string,
    reason: string,
    options: LongOptions & Pick<FetchOptions, 'patienceMs'>,
    work: (content: Content, resolved: Ref, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    return this.#operations.run(options, async (signal) => {
      const resolved = await this.resolve(ref, { signal })
      using lease = this.#store.lease(`${reason} ${ref}`, { isCache: passingReads.has(reason) })
      const deps = { store: this.#store, online: this.#online() }
      const { onProgress, patienceMs } = options
      await using content = contentOf(deps, { root: resolved.root, lease, signal, onProgress, patienceMs })
      return await work(content, resolved, signal)
    })
  }

  /** The same for work that gives its results one by one. */
  async *stream<T>(
    ref: string,
    reason: string,
    options: LongOptions,
    work: (content: Content, resolved: Ref, signal: AbortSignal) => AsyncIterable<T>,
  ): AsyncGenerator<T> {
    const open = () => ({ store: this.#store, online: this.#online() })
    const resolve = (signal: AbortSignal) => this.resolve(ref, { signal })
    yield* this.#operations.stream(options, async function* (signal) {
      const resolved = await resolve(signal)
      const deps = open()
      using lease = deps.store.lease(`${reason} ${ref}`, { isCache: passingReads.has(reason) })
      await using content = contentOf(deps, { root: resolved.root, lease, signal, onProgress: options.onProgress })
      yield* work(content, resolved, signal)
    })
  }
}

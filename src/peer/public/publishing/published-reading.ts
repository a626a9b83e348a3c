// What the public gateway reads: the blocks and IPNS names that this peer shows, and its `dnslinks`. It asks no other
// machine, and knows no names, labels or folders. Everything else gets one and the same error.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { PinsError } from '../../../content/pins/errors.ts'
import { isUnreadable } from '../../../content/store/errors.ts'
import { withoutPeerId } from '../../../core/address.ts'
import type { IpnsRecord } from '../../../core/ipns-record.ts'
import type { PeerId, Provider } from '../../../core/peer.ts'
import type { BlockReader, BlockStore, Network } from '../../../core/ports.ts'
import type { RoutedPeer } from '../../../core/routing-index.ts'
import type { Operations } from '../../ground/in-flight.ts'
import type { Reading } from '../../ground/reading/reading.ts'
import { type MatchedRef, type NameResolvers, resolveRef } from '../../ground/reading/refs.ts'
import { NodeError } from '../../home/errors.ts'
import type { PublicNames } from '../ipns/public-names.ts'

/** The empty inline block, with which IPFS clients test whether a gateway works. */
const probeCid = 'bafkqaaa'

/** What a member publishes, or what an open peer has pinned. */
export interface ShownContent {
  isShown(cid: CID): boolean
  /** Resolves when a block that is not shown is known not to be public. */
  ready(signal: AbortSignal): Promise<void>
  /** The record of a name that is not one of the IPNS keys. */
  recordOf?(name: PeerId, signal: AbortSignal): Promise<IpnsRecord | undefined>
  /** The host from which strangers can fetch the content, if there is one. */
  readonly network: Pick<Network, 'self' | 'addresses'> | undefined
}

interface PublishedReadingDeps {
  store: BlockStore
  operations: Operations
  reading: Pick<Reading, 'dnslinks' | 'takedowns'>
  publicNames: Pick<PublicNames, 'recordOf'>
  shown(): ShownContent | undefined
  /** Like `shown`, but waits for a replacement that has begun. */
  settled(): Promise<ShownContent | undefined>
}

function notPublished(): NodeError {
  return new NodeError('REF_NOT_FOUND', 'this gateway serves only published content')
}

export class PublishedReading implements BlockReader {
  readonly #deps: PublishedReadingDeps

  constructor(deps: PublishedReadingDeps) {
    this.#deps = deps
  }

  get dnslinks(): ReadonlyMap<string, string> {
    return this.#deps.reading.dnslinks
  }

  readonly takedowns: Reading['takedowns'] = (options) => this.#deps.reading.takedowns(options)

  /** Whether a block is published. */
  isHere(cid: CID): boolean {
    if (this.#deps.shown()?.isShown(cid)) return true
    return cid.multihash.size === 0 && cid.toString() === probeCid
  }

  /** Each block is checked, so a running download ends with its publication. */
  readonly get: BlockReader['get'] = async (cid, options) => {
    if (!(await this.#isPublished(cid, options))) throw notPublished()

    try {
      return await this.#deps.store.get(cid, options)
    } catch (error) {
      options?.signal?.throwIfAborted()
      // The store's own message may name a path on this machine.
      const what = isUnreadable(error) ? 'is being repaired' : 'cannot be read'
      throw new PinsError('COPIES_UNAVAILABLE', `a block of this content ${what}; try again later`, { cause: error })
    }
  }

  /** Undefined if the name is not served. Throws CONTENT_DENIED. */
  ipns(name: PeerId, options: Abortable = {}): Promise<IpnsRecord | undefined> {
    const { operations, publicNames, settled } = this.#deps
    return operations.run(options, async (signal) => {
      const takedowns = await this.takedowns({ signal })
      takedowns?.publicGuard.requireName(name)

      const shown = await settled()
      const record = publicNames.recordOf(name) ?? (await shown?.recordOf?.(name, signal))
      if (record) return record

      await shown?.ready(signal)
      return publicNames.recordOf(name)
    })
  }

  /** Only this peer's own host in the open network. */
  async *providers(cid: CID, options: Abortable = {}): AsyncGenerator<Provider> {
    if ((await this.takedowns(options))?.publicGuard.refuses(cid)) return

    const host = (await this.#isPublished(cid, options)) ? this.#host() : undefined
    if (host) yield { ...host, via: 'own' }
  }

  async peer(peer: PeerId): Promise<RoutedPeer | undefined> {
    const host = this.#host()
    return host?.peer === peer ? { ...host, protocols: ['/ipfs/bitswap/1.2.0'] } : undefined
  }

  /** Runs `work` on the content of an `/ipfs/` or `/ipns/` path. */
  run<T>(
    path: string,
    _reason: string,
    options: Abortable,
    work: (content: BlockReader, resolved: MatchedRef, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    return this.#deps.operations.run({ signal: options.signal }, async (signal) => {
      const resolve = async (name: PeerId): Promise<IpnsRecord> => {
        const record = await this.ipns(name, { signal })
        if (!record) throw notPublished()
        return record
      }
      const resolvers: NameResolvers = { ipns: { resolve }, names: { get: async () => ({ value: null }) } }

      const resolved = await resolveRef(path, resolvers, { signal, dnslinks: this.dnslinks })
      if (!(await this.#isPublished(resolved.root, { signal }))) throw notPublished()

      return await work(this, resolved, signal)
    })
  }

  async #isPublished(cid: CID, options: Abortable = {}): Promise<boolean> {
    if (this.isHere(cid)) return true

    const { operations, settled } = this.#deps
    await operations.run({ signal: options.signal }, async (signal) => await (await settled())?.ready(signal))
    return this.isHere(cid)
  }

  #host(): { peer: PeerId; addresses: string[] } | undefined {
    const network = this.#deps.shown()?.network
    return network && { peer: network.self, addresses: network.addresses().map(withoutPeerId) }
  }
}

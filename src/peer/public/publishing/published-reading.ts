// What the public gateway reads: the blocks that this member shows, its `dnslinks`, and the cluster's published IPNS
// names. It asks no other machine, and knows no names, labels or folders. Everything else gets one and the same error.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { PinsError } from '../../../content/pins/errors.ts'
import { isUnreadable } from '../../../content/store/errors.ts'
import type { IpnsRecord } from '../../../core/ipns-record.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { BlockReader, BlockStore } from '../../../core/ports.ts'
import type { Ref } from '../../../core/ref.ts'
import type { Operations } from '../../ground/in-flight.ts'
import type { Reading } from '../../ground/reading/reading.ts'
import { type NameResolvers, resolveRef } from '../../ground/reading/refs.ts'
import { NodeError } from '../../home/errors.ts'
import type { PublicNames } from '../ipns/public-names.ts'
import type { PublicServer } from './server.ts'

/** The empty inline block, with which IPFS clients test whether a gateway works. */
const probeCid = 'bafkqaaa'

interface PublishedReadingDeps {
  store: BlockStore
  operations: Operations
  reading: Pick<Reading, 'dnslinks'>
  publicNames: Pick<PublicNames, 'recordOf'>
  /** Resolves when the server knows what is published. */
  ready(signal: AbortSignal): Promise<void>
  server(): Pick<PublicServer, 'isShown'> | undefined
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

  /** Whether a block is published. */
  isHere(cid: CID): boolean {
    if (this.#deps.server()?.isShown(cid)) return true
    return cid.multihash.size === 0 && cid.toString() === probeCid
  }

  /** Each block is checked, so a running download ends with its publication. */
  readonly get: BlockReader['get'] = async (cid, options) => {
    if (!this.isHere(cid)) throw notPublished()

    try {
      return await this.#deps.store.get(cid, options)
    } catch (error) {
      options?.signal?.throwIfAborted()
      // The store's own message may name a path on this machine.
      const what = isUnreadable(error) ? 'is being repaired' : 'cannot be read'
      throw new PinsError('COPIES_UNAVAILABLE', `a block of this content ${what}; try again later`, { cause: error })
    }
  }

  async ipns(name: PeerId): Promise<IpnsRecord> {
    const record = this.#deps.publicNames.recordOf(name)
    if (!record) throw notPublished()
    return record
  }

  /** Runs `work` on the content of an `/ipfs/` or `/ipns/` path. */
  run<T>(
    path: string,
    _reason: string,
    options: Abortable,
    work: (content: BlockReader, resolved: Ref, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    return this.#deps.operations.run({ signal: options.signal }, async (signal) => {
      await this.#deps.ready(signal)

      const resolvers: NameResolvers = {
        ipns: { resolve: (name) => this.ipns(name) },
        names: { get: async () => ({ value: null }) },
      }
      const resolved = await resolveRef(path, resolvers, { signal, dnslinks: this.dnslinks })
      if (!this.isHere(resolved.root)) throw notPublished()

      return await work(this, resolved, signal)
    })
  }
}

// One visit to a followed name: resolves it, and fetches its version into the store. The version may link to any CID.
// If a block that strangers may not have were taken from the store, the author could tell that it is here, and could
// have it pinned. So such a version is fetched outside (../outside), and only the follow's previous version is reused.
import type { CID } from 'multiformats/cid'
import { option } from '../../../advice/option.ts'
import type { LongOptions } from '../../../api/operation.ts'
import { codeOf } from '../../../base/errors.ts'
import { Scope } from '../../../base/scope.ts'
import { advise } from '../../../base/suggestions.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { Seen } from '../../../content/files/read/dag.ts'
import { inlineBytes, isPrivateBlock } from '../../../core/block.ts'
import { ipnsKeyOf } from '../../../core/ipns-name.ts'
import type { BlockReader, FetchReport, Lease, LinksOf } from '../../../core/ports.ts'
import { unsuppliedBlockOf } from '../../../network/exchange/errors.ts'
import { isOwnIpnsName } from '../../ground/pins/pin-of-ref.ts'
import { type PathTarget, resolveWithParents } from '../../ground/pins/pinned-path.ts'
import { NotSentError } from '../../ground/pins/withheld-blocks.ts'
import { type Content, contentOf } from '../../ground/reading/content.ts'
import { type MatchedRef, resolveRef } from '../../ground/reading/refs.ts'
import { withFetchLimit } from '../../ground/reading/size-limit.ts'
import { refuseOnStorage } from '../../ground/role-guard.ts'
import { NodeError } from '../../home/errors.ts'
import type { openPublicNetwork } from '../outside/outside.ts'
import { outsideResolvers, type PublicReadingDeps } from '../outside/public-reading.ts'
import type { ReserveWatch } from './reserve.ts'
import type { NameFollow } from './row.ts'
import type { StoredVersion } from './stored-version.ts'

interface FetchRequest extends LongOptions {
  resolved: MatchedRef
  previous: StoredVersion
  /** Protects the new blocks. */
  lease: Lease
  reserve: ReserveWatch
  signal: AbortSignal
}

interface Fetched extends PathTarget {
  sources: FetchReport['sources']
}

/** The version links to a block that this open peer has, and keeps from strangers. */
class WithheldLink extends Error {}

export class VersionSource implements AsyncDisposable {
  readonly #deps: PublicReadingDeps
  readonly #follow: NameFollow
  readonly #scope = new Scope()
  readonly #isPrivate: boolean
  #outside: ReturnType<typeof openPublicNetwork> | undefined

  /** Throws NO_PEER, ROLE_REFUSED and REQUEST_INVALID. */
  constructor(deps: PublicReadingDeps, follow: NameFollow) {
    this.#deps = deps
    this.#follow = follow
    this.#isPrivate = deps.state.config().network === 'private'
    refuseOnStorage(deps.state.needOnline())

    if (this.#isPrivate && !follow.isPublic)
      throw new NodeError('REQUEST_INVALID', advise`in a cluster, following a name needs ${option('public')}`)
  }

  /** True if each visit starts a host of its own. */
  get isCostly(): boolean {
    return this.#isPrivate
  }

  async resolve(signal: AbortSignal): Promise<MatchedRef> {
    const { state, reading } = this.#deps
    const { ipns } = this.#isPrivate ? await this.#openOutside() : state.needOnline().components

    return await resolveRef(this.#follow.ref, outsideResolvers(ipns), { signal, dnslinks: reading.dnslinks })
  }

  /**
   * False if the records can only be those that this peer had already, because no other DHT server answers. A hub is
   * itself where authors put their records, and a host outside begins without any.
   */
  async isAnswered({ ipnsNames = [] }: MatchedRef, signal: AbortSignal): Promise<boolean> {
    const { state } = this.#deps
    if (this.#isPrivate || state.config().hub) return true

    for (const { name } of ipnsNames) {
      if (await isOwnIpnsName(state.pinning(), name, { signal })) continue

      try {
        return (await state.needOnline().host.dht.closest(ipnsKeyOf(name), { signal })).length > 0
      } catch (error) {
        if (codeOf(error) !== 'NO_DHT_SERVERS') throw error
        return false
      }
    }
    return true
  }

  /** Throws DAG_TOO_LARGE, NO_ROOM and what a fetch throws. */
  async fetch(request: FetchRequest): Promise<Fetched> {
    if (this.#isPrivate) return await this.#fetch(request, { isOutside: true })

    try {
      return await this.#fetch(request, { isOutside: false })
    } catch (error) {
      if (!(error instanceof WithheldLink)) throw error
    }

    return await this.#fetch(request, { isOutside: true }).catch((error: unknown) => {
      const block = unsuppliedBlockOf(error)
      throw block && this.#isWithheld(block) ? new NotSentError(request.resolved.root, block, error) : error
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#scope.close()
  }

  async #fetch(request: FetchRequest, { isOutside }: { isOutside: boolean }): Promise<Fetched> {
    const { ports, state } = this.#deps
    const { resolved, previous, lease, reserve } = request
    const online = state.needOnline()

    const limited = withFetchLimit({
      maxSize: this.#follow.maxSize,
      signal: AbortSignal.any([request.signal, reserve.signal]),
      onProgress: request.onProgress,
    })
    const { signal, onProgress } = limited

    const { root } = resolved
    const beforeWrite = reserve.guard(() => ports.home.space())
    await using content: Content = isOutside
      ? await (await this.#openOutside()).contentOf(root, { signal, onProgress, beforeWrite })
      : contentOf({ store: ports.readable, online }, { root, lease, signal, onProgress })

    const checked = (cid: CID): CID => {
      if (isPrivateBlock(cid)) throw new FilesError('DAG_INVALID', 'it links to a block of a private folder')
      if (!isOutside && this.#isWithheld(cid)) throw new WithheldLink()
      return cid
    }
    const reader: BlockReader = {
      get: async (cid, options) =>
        await (previous.has(cid) ? ports.store.get(cid, options) : content.get(checked(cid), options)),
    }
    const linksOf: LinksOf = (block) =>
      ports
        .linksOf(block)
        .filter((link) => !previous.has(link))
        .map(checked)

    try {
      const { cid, parents } = await resolveWithParents(reader, resolved, { signal })
      if (previous.has(cid)) return { cid, parents, sources: {} }

      await content.fetchDag(checked(cid), { signal, linksOf, copiesReferences: true })
      const { sources } = content.report()
      if (isOutside) await this.#copyIn(content, cid, { linksOf, lease, signal })
      return { cid, parents, sources }
    } catch (error) {
      content.noteFailure?.(error)
      throw error
    }
  }

  #isWithheld(cid: CID): boolean {
    const { ports, state } = this.#deps
    return state.needOnline().components.servedContent.clearances.isLacking(cid) && ports.readable.has(cid)
  }

  async #copyIn(
    outside: Content,
    root: CID,
    { linksOf, lease, signal }: { linksOf: LinksOf; lease: Lease; signal: AbortSignal },
  ): Promise<void> {
    await using writer = this.#deps.ports.store.writer(lease)
    const seen = new Seen()
    const toCopy = [root]

    for (let cid = toCopy.pop(); cid; cid = toCopy.pop()) {
      const block = await outside.get(cid, { signal })
      if (!inlineBytes(cid)) await writer.put(block, { signal })
      for (const link of linksOf(block)) if (seen.add(link)) toCopy.push(link)
    }
    await writer.flush({ signal })
  }

  #openOutside(): ReturnType<typeof openPublicNetwork> {
    const { ports, state } = this.#deps
    const config = state.config()
    // An open peer is itself a way into its network.
    const ownNetwork = [...config.bootstrap, ...state.needOnline().host.network.addresses()]
    const settings = this.#isPrivate ? config : { ...config, 'public.bootstrap': ownNetwork }

    this.#outside ??= import('../outside/outside.ts').then(async ({ openPublicNetwork }) =>
      this.#scope.use(await openPublicNetwork({ ...ports, settings, purpose: `follow ${this.#follow.id}` })),
    )
    return this.#outside
  }
}

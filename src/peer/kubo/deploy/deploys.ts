// What a deploy key does beyond an ordinary key: it publishes what it pins, as far as foreign-block.ts allows, and ends
// its own publications. Kubo's RPC, the Pinning Service API and the remote API all come here.

import { CID } from 'multiformats/cid'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { eachOf } from '../../../base/parallel.ts'
import { limits } from '../../../core/limits.ts'
import { pinsetOf } from '../../ground/pins/pinset.ts'
import type { Replacement } from '../../ground/pins/replace/jobs.ts'
import type { Obstacle } from '../../ground/pins/replace/retries.ts'
import { NodeError } from '../../home/errors.ts'
import { visitBlocks } from '../../public/publishing/unpublished.ts'
import type { Caller, DeployCall, DeployCalls, RpcDeps } from '../deps.ts'
import { rpcLimits } from '../limits.ts'
import { findForeignBlock } from './foreign-block.ts'
import { OwnPins } from './own-pins.ts'
import { KeyUploads } from './uploads.ts'

export type DeploysDeps = Omit<RpcDeps, 'deploys'>

interface Parts extends DeploysDeps {
  uploads: KeyUploads
  ownPins: OwnPins
}

export class Deploys implements DeployCalls {
  readonly #parts: Parts

  constructor(deps: DeploysDeps) {
    this.#parts = { ...deps, uploads: new KeyUploads(deps), ownPins: new OwnPins(deps.store) }
    deps.replacements.beforeEnd = (replacement, signal) => this.#beforeReplacing(replacement, signal)
  }

  of({ caller, signal }: { caller: Caller; signal: AbortSignal }): DeployCall | undefined {
    return caller.deploy && this.begin(caller.keyId!, signal)
  }

  begin(keyId: string, signal: AbortSignal, requestId?: string): DeployCall {
    return new KeyDeployment(this.#parts, { keyId, requestId, signal })
  }

  /** The old content stays public until the new one is. */
  async #beforeReplacing(
    replacement: Replacement,
    signal = new AbortController().signal,
  ): Promise<Obstacle | undefined> {
    const { publishing, pinning, peer } = this.#parts
    const { deployKey, requests, successor } = replacement
    if (deployKey === undefined) return undefined

    // A later request, such as that of a rollback, cancels the replacement.
    const old = CID.parse(replacement.old)
    const { ids } = await pinsetOf(pinning()).requestsOf(old, { signal })
    if (!ids.every((id) => requests.includes(id))) return undefined

    const wouldGoOffline =
      peer.settings.network === 'private' &&
      (await publishing.isPublished(old, signal)) &&
      !(await publishing.isPublished(CID.parse(successor), signal))
    if (wouldGoOffline) return 'the new pin is not published yet'

    await this.begin(deployKey, signal).beforeUnpin(old)
    return undefined
  }
}

class KeyDeployment implements DeployCall {
  readonly keyId: string
  readonly #parts: Parts
  readonly #publisher: string
  readonly #signal: AbortSignal
  /** In the open network, every pin is public anyway. */
  readonly #isOpen: boolean
  readonly #sent: CID[] = []
  readonly #sentDags: CID[] = []
  readonly #built: CID[] = []
  readonly #sources: CID[] = []
  readonly #pinned: CID[] = []

  constructor(parts: Parts, call: { keyId: string; requestId: string | undefined; signal: AbortSignal }) {
    const { keyId, requestId, signal } = call
    this.keyId = keyId
    this.#parts = parts
    this.#publisher = requestId === undefined ? keyId : `${keyId}/${requestId}`
    this.#signal = signal
    this.#isOpen = parts.peer.settings.network === 'open'
  }

  async sent(cid: CID): Promise<void> {
    if (this.#isOpen) return

    this.#sent.push(cid)
    if (this.#sent.length >= limits.tableBatchMax) await this.#noteSent()
  }

  sentDag(root: CID): void {
    this.#sentDags.push(root)
  }

  built(cid: CID): void {
    this.#built.push(cid)
  }

  builtFrom(root: CID): void {
    this.#sources.push(root)
  }

  beforePin(root: CID): void {
    const isOthers = this.#isOpen && this.#parts.ownPins.isOthers(this.keyId, root)
    if (!isOthers) this.#pinned.push(root)
  }

  async beforeUnpin(root: CID): Promise<void> {
    const isOthers = this.#isOpen
      ? !(await this.#parts.ownPins.release(this.keyId, root))
      : (await this.release(root)) === 'kept'
    if (isOthers)
      throw new NodeError(
        'ACCESS_DENIED',
        `${root} stays pinned and public, because an admin or another key has published it`,
      )
  }

  release(root: CID): ReturnType<DeployCall['release']> {
    const isOwn = (publisher: string): boolean => `${publisher}/`.startsWith(`${this.#publisher}/`)
    return this.#parts.publishing.release(root, isOwn, this.#signal)
  }

  async finish(): Promise<void> {
    const pinned = this.#pinned.splice(0)
    if (this.#isOpen) return await this.#parts.ownPins.note(this.keyId, pinned)

    for (const root of this.#sentDags.splice(0))
      await visitBlocks(
        { ...this.#parts, reading: this.#parts.peer.reading },
        root,
        (cid) => this.sent(cid),
        this.#signal,
      )
    await this.#noteSent()
    await this.#noteBuilt()

    const failures: unknown[] = []
    await eachOf(pinned, rpcLimits.atOnce, (root) => this.#publish(root).catch((error) => void failures.push(error)))
    if (failures.length > 0) throw failures[0]
  }

  async #noteSent(): Promise<void> {
    if (this.#sent.length > 0) await this.#parts.uploads.note(this.keyId, this.#sent.splice(0))
  }

  /** An edit's blocks count as uploaded if the key could publish everything that they were built from. */
  async #noteBuilt(): Promise<void> {
    const built = this.#built.splice(0)
    for (const source of this.#sources.splice(0)) if (await this.foreignBlockOf(source)) return

    if (built.length > 0) await this.#parts.uploads.note(this.keyId, built)
  }

  foreignBlockOf(root: CID): Promise<CID | undefined> {
    return findForeignBlock(this.#parts, { keyId: this.keyId, root }, this.#signal)
  }

  async #publish(root: CID): Promise<void> {
    const { peer, publishing } = this.#parts
    const options = { isByKey: true, signal: this.#signal }

    try {
      const foreign = await this.foreignBlockOf(root)
      if (foreign)
        throw new NodeError('NOT_PUBLISHED', `this key has not uploaded the block ${foreign}, and that is not public`)

      await peer.reading.run(`/ipfs/${root}`, 'pin add', options, async (content, _resolved, signal) => {
        await content.fetchDag(root, { signal })
        await publishing.publishSupplied(root, {}, signal, this.#publisher)
      })
    } catch (error) {
      // Other errors, such as silent members, may pass.
      const isFinal = ['NOT_PUBLISHED', 'REQUEST_INVALID', 'DAG_TOO_LARGE'].includes(codeOf(error) ?? '')
      if (!isFinal) throw error

      throw new NodeError('NOT_PUBLISHED', `${root} is pinned, but not published: ${sentenceOf(error)}`, {
        cause: error,
      })
    }
  }
}

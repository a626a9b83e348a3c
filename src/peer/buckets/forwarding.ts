// Forwards a small write to the bucket's *preferred* member, which commits for the others. The bucket's *register*
// names that member and lists the *tickets* (IDs) of recent forwarded writes. See src/folders/commits/preference.ts.
//
// Forwarding takes two calls:
// 1. The offer asks whether the member is ready. It changes nothing, so a member that ignores it is simply replaced.
// 2. The write is valid only during the register's current *era*. If it gets no answer, the sender ends that era.
//    After that the write can no longer be applied, and the register shows whether it was.
import { sameBytes } from '../../base/bytes.ts'
import { sentenceOf } from '../../base/errors.ts'
import { RecordsError } from '../../content/records/errors.ts'
import { codecs } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import { KeyVersions } from '../../folders/bucket/key-versions.ts'
import type { Committer } from '../../folders/commits/committer.ts'
import { commitLimits, commitTimes } from '../../folders/commits/limits.ts'
import { outcomeOf } from '../../folders/commits/register.ts'
import { fileTimeOf } from '../../folders/map/dates.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { isCommit } from '../../folders/state/writers.ts'
import { levelIn } from '../../network/rights/state.ts'
import type { Online } from '../node/online.ts'
import { listedVersions } from './bucket-reads.ts'
import {
  type ForwardAnswer,
  type ForwardRequest,
  forwardAnswers,
  forwardRequests,
  identityOf,
} from './forward-messages.ts'
import type { DeleteMarker, Ingested, ObjectInfo, ObjectWrite } from './objects.ts'

interface Forwarded {
  latest: ObjectInfo | DeleteMarker | undefined
  /** A hash of the bucket's settings just after the write (see `configurationOf`). */
  configuration?: string
}

type Ready = Extract<ForwardAnswer, { type: 'ready' }> & { peer: PeerId }

export function mayWrite({ components }: Online, folder: OpenFolder, peer: PeerId): boolean {
  return !folder.isPrivate || levelIn(components.ledger.state, folder.options.id, peer) === 'write'
}

export class ForwardedWrite {
  readonly #online: Online
  readonly #folder: OpenFolder
  readonly #committer: Committer
  readonly #write: ObjectWrite & { isAppendOnly: boolean }

  constructor(online: Online, folder: OpenFolder, write: ObjectWrite & { isAppendOnly: boolean }) {
    this.#online = online
    this.#folder = folder
    this.#committer = online.objects!.committerOf(folder)
    this.#write = write
  }

  /** Undefined if the write was not applied, so that this member must commit it. Throws QUORUM_UNAVAILABLE. */
  async send(signal: AbortSignal): Promise<Forwarded | undefined> {
    const { preference } = this.#committer
    preference.countWrite(this.#folder.self)
    if (!this.#isWorthwhile()) return undefined

    preference.forwarding++
    try {
      const ready = await this.#findPreferred(signal)
      if (!ready || !this.#conditionHoldsFor(ready.current)) return undefined

      signal.throwIfAborted()
      return await this.#sendTo(ready)
    } finally {
      preference.forwarding--
    }
  }

  #isWorthwhile(): boolean {
    if (!this.#committer.mayForward || !this.#folder.mayLag) return false

    // Larger content would make the preferred member's link the limit of the whole cluster.
    const content = this.#write.object?.content
    return !content || (content.cid.code === codecs.raw && content.sizeBytes <= commitLimits.inlineBytesMax)
  }

  async #findPreferred(signal: AbortSignal): Promise<Ready | undefined> {
    const { preference, view } = this.#committer
    const { self, state: sharedState } = this.#folder

    // The offer lists the changes seen here that did not come through the bucket, such as edits in a directory. The
    // preferred member declines if it lacks one, because the write would then conflict with it.
    const edits = [...sharedState.state.vector].filter(([writer, count]) => !isCommit({ writer, count }))
    const offer = { type: 'offer', id: view.id, key: this.#write.key, edits } as const

    for (let attempt = 0; attempt < commitLimits.offersMax; attempt++) {
      // `choose` falls back to this member if the register names no usable one. In that case, read the register again
      // first, since another member may have taken over already.
      const isFallback = preference.choose() !== preference.register?.preferred?.peer
      if (isFallback) await view.sync(signal)

      const peer = preference.choose()
      if (peer === self) return undefined

      const answer = await this.#ask(peer, offer, commitTimes.hedgeMs)
      if (answer?.type === 'ready') return { ...answer, peer }
      if (answer?.type === 'declined') return undefined
      preference.avoid(peer)
    }
    return undefined
  }

  #conditionHoldsFor(current: ObjectInfo | undefined): boolean {
    try {
      this.#write.check?.(current)
      return true
    } catch {
      // The offer's answer may be stale, so only a commit may refuse the write.
      return false
    }
  }

  async #sendTo({ peer, era, lastTicket, current }: Ready): Promise<Forwarded | undefined> {
    const { preference, view } = this.#committer
    const { key, check, isAppendOnly } = this.#write
    const ticket = preference.newTicket()
    // A condition cannot be sent. Send a hash of the object for which it holds, which must be unchanged at the commit.
    const expected = check ? identityOf(current) : undefined
    const object = await this.#objectToSend()

    const request = { type: 'write', id: view.id, key, ticket, era, isAppendOnly, expected, object } as const
    const answer = await this.#ask(peer, request, commitTimes.forwardMs)
    if (answer?.type === 'declined' || answer?.type === 'unavailable') return undefined
    if (answer?.type === 'written') {
      this.#folder.lag.noteForwarded({ peer, merge: (signal) => view.sync(signal) })
      const marker = answer.marker && ({ ...answer.marker, isDeleteMarker: true } as const)
      return { latest: answer.object ?? marker, configuration: answer.configuration }
    }

    // There was no answer. End the era, and look for the ticket in the register. It lists only recent tickets, so the
    // outcome is unknown if it has dropped `lastTicket` too, which was the newest one at the time of the offer.
    preference.avoid(peer)
    const register = await this.#committer.endEra(era)
    const outcome = outcomeOf(register, ticket, lastTicket)
    if (outcome === 'unknown') throw unconfirmed()
    return outcome === 'applied' ? { latest: await this.#findVersion() } : undefined
  }

  async #objectToSend(): Promise<Extract<ForwardRequest, { type: 'write' }>['object']> {
    const { object } = this.#write
    if (!object) return undefined

    const { tags, retention, hold } = object.annotations ?? {}
    return {
      content: await this.#bytesOf(object.content),
      mtimeMs: fileTimeOf(object.mtimeMs),
      extension: object.extension,
      annotations: { tags, retention: retention ?? undefined, hold },
    }
  }

  async #bytesOf({ block, cid }: Ingested): Promise<Uint8Array> {
    return (block ?? (await this.#folder.store.get(cid))).bytes
  }

  /** The version that the write has made. Later writes may have replaced it already. */
  async #findVersion(): Promise<Forwarded['latest']> {
    const { key, object } = this.#write
    const { nodes, state } = this.#folder.state
    const versions = await KeyVersions.of(nodes, state, key)
    if (!object && !versions.settings.versioning) return undefined

    const matchesWrite = (version: ObjectInfo | DeleteMarker): boolean => {
      if ('isDeleteMarker' in version) return !object
      if (!object || !version.cid.equals(object.content.cid)) return false
      return sameBytes(version.extension ?? new Uint8Array(), object.extension)
    }
    for await (const version of listedVersions(versions, undefined)) if (matchesWrite(version)) return version
    throw unconfirmed()
  }

  /** Undefined if the call has failed. */
  async #ask(peer: PeerId, request: ForwardRequest, timeoutMs: number): Promise<ForwardAnswer | undefined> {
    const { buckets, log } = this.#online
    if (!mayWrite(this.#online, this.#folder, peer)) return { type: 'unavailable' }

    try {
      return forwardAnswers.decode(await buckets.writes.call(peer, forwardRequests.encode(request), { timeoutMs }))
    } catch (error) {
      log.debug(`could not forward a write to ${peer}: ${sentenceOf(error)}`)
      return undefined
    }
  }
}

function unconfirmed(): Error {
  const why = 'the member that was to commit this write did not confirm it; try again'
  return new RecordsError('QUORUM_UNAVAILABLE', why, { retryable: true })
}

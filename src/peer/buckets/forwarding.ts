// Forwards a small write (a put or a deletion) to the member that commits a bucket's writes for the others: the
// *preferred* member. The bucket's *register*, the record that orders its commits, names that member.
//
// 1. An offer asks whether the member is ready. It changes nothing, so a member that ignores it is simply replaced.
// 2. The write is sent with an ID (its *ticket*) and the current value of a counter in the register (the *era*).
// 3. If the write gets no answer, the sender raises the era, after which the write can no longer be applied. The
//    register lists the tickets of recent writes, and so shows whether it was applied before that.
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
import type { State } from '../../folders/map/types.ts'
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
    // Forwarding makes the local state fall behind, which a folder with a directory or a mount must not do (`mayLag`).
    if (!this.#committer.mayForward || !this.#folder.mayLag) return false

    // Larger content would make the preferred member's link the limit of the whole cluster.
    const content = this.#write.object?.content
    return !content || (content.cid.code === codecs.raw && content.sizeBytes <= commitLimits.inlineBytesMax)
  }

  async #findPreferred(signal: AbortSignal): Promise<Ready | undefined> {
    const { preference, view } = this.#committer
    const { self, state: sharedState } = this.#folder
    const offer = { type: 'offer', id: view.id, key: this.#write.key, edits: editCountsOf(sharedState.state) } as const

    for (let attempt = 0; attempt < commitLimits.offersMax; attempt++) {
      // Before this member takes over from an unusable one, it rereads the register: another may have done so already.
      const isNamedMemberUsable = preference.choose() === preference.register?.preferred?.peer
      if (!isNamedMemberUsable) await view.sync(signal)

      const peer = preference.choose()
      if (peer === self) return undefined

      const answer = await this.#ask(peer, offer, commitTimes.hedgeMs)
      if (answer?.type === 'ready') return { ...answer, peer }
      if (answer?.type === 'declined') return undefined
      preference.avoid(peer)
    }
    return undefined
  }

  /** Tests a conditional write, such as one with If-Match, against the object that the preferred member has. */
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
    const { key, check, isAppendOnly, callId } = this.#write
    const ticket = preference.newTicket()
    // A condition cannot be sent. Send a hash of the object for which it holds, which must be unchanged at the commit.
    const expected = check ? identityOf(current) : undefined
    const object = await this.#objectToSend()

    const request = { type: 'write', id: view.id, key, ticket, era, isAppendOnly, expected, object, callId } as const
    const answer = await this.#ask(peer, request, commitTimes.forwardMs)
    if (answer?.type === 'declined' || answer?.type === 'unavailable') return undefined
    if (answer?.type === 'written') {
      this.#folder.lag.noteForwarded({ peer, merge: (signal) => view.sync(signal) })
      const marker = answer.marker && ({ ...answer.marker, isDeleteMarker: true } as const)
      return { latest: answer.object ?? marker, configuration: answer.configuration }
    }

    // There was no answer. Make sure that the write cannot be applied later, and find out whether it has been.
    preference.avoid(peer)
    const register = await this.#committer.endEra(era)
    const outcome = outcomeOf(register, ticket, lastTicket)
    if (outcome === 'unknown') throw unconfirmed()
    if (outcome === 'dropped') return undefined

    return { latest: await this.#findVersion() }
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

    // A deletion has no `object`. It leaves a version (a delete marker) only in a bucket with versioning.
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

/**
 * For each writer, the count of its changes that did not come through the bucket, such as edits in a directory. The
 * preferred member declines an offer if it lacks one of them, because the write would then conflict with it.
 */
function editCountsOf({ vector }: State): [string, number][] {
  return [...vector].filter(([writer, count]) => !isCommit({ writer, count }))
}

function unconfirmed(): Error {
  const why = 'the member that was to commit this write did not confirm it; try again'
  return new RecordsError('QUORUM_UNAVAILABLE', why, { retryable: true })
}

// The option `replaces`: a new pin, the successor, takes the place of an old one. The old pin ends once the successor
// has its copies and no name points to the old pin. The call that pins the successor waits a few seconds for that. If
// an obstacle remains, the replacement is stored, and this worker tries again in the background.
// A request is one act of pinning. A pin has several if it was pinned more than once.
import { CID } from 'multiformats/cid'
import type { PinInfo } from '../../../api/pins.ts'
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { missingBlock } from '../../../base/failures.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../../base/worker.ts'
import { containsBlock } from '../../../content/files/read/dag.ts'
import type { Pins } from '../../../content/pins/pins.ts'
import { targetOf } from '../../../content/records/name-targets.ts'
import { parseCid } from '../../../core/cid.ts'
import { may } from '../../../core/rights.ts'
import { counted } from '../../../core/units.ts'
import { NodeError } from '../../home/errors.ts'
import { keyPointingAt } from '../../ipns/targets.ts'
import { hasRecords } from '../../node/membership.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'
import { operationTimes } from '../limits.ts'
import { localLabelOf } from '../local-labels.ts'
import { withNote } from '../pin-notes.ts'
import {
  clusterPins,
  holdersPossible,
  type PinningDeps,
  type PinRequestOptions,
  pinStatus,
  unpinContent,
} from '../pins.ts'
import type { KeyOptions } from '../reading.ts'
import { awaitCopies, whyWaitingIsFutile } from './await-copies.ts'
import { copiesNeeded, decideReplacement } from './decide.ts'
import { PendingReplacements, type Replacement } from './pending.ts'

interface ReplacementsDeps extends Pick<OnlineDeps, 'store' | 'readable' | 'clock' | 'log'> {
  needOnline: () => Online
  pinning: () => PinningDeps
}

type ReplaceOptions = PinRequestOptions & KeyOptions & Abortable

type Pinned = { cid: string; note?: string | undefined }

/** Why the old pin has to stay for now, as a sentence for the user. Where it is undefined, the replacement is done. */
type Obstacle = string

export class PinReplacements extends WakeableWorker {
  readonly name = 'replaced pins'
  readonly #deps: ReplacementsDeps
  readonly #pending: PendingReplacements

  constructor(deps: ReplacementsDeps) {
    super()
    this.#deps = deps
    this.#pending = new PendingReplacements(deps.store.table('replacements'), deps.clock)
  }

  /**
   * Runs `pin`, and then replaces the pin that the options name. Unless they set the copies, the successor gets at
   * least as many as the old pin; unless they set a label, it gets the old one's.
   * Throws REQUEST_INVALID, NO_PEER and PINS_UNREACHED before it runs `pin`.
   */
  async around<Options extends ReplaceOptions, Result extends Pinned>(
    options: Options,
    pin: (options: Options) => Promise<Result>,
  ): Promise<Result> {
    const { replaces, offload = false, isByKey = false, signal } = options
    if (replaces === undefined) return await pin(options)

    const old = parseCid(replaces.trim())
    if (!old) throw new NodeError('REQUEST_INVALID', `only a CID can be replaced, not '${replaces.slice(0, 80)}'`)
    // Throw NO_PEER now, before anything is pinned.
    this.#deps.needOnline()

    // Read the old pin's requests before pinning. Any later request cancels the replacement, so two calls that replace
    // each other's pins cannot end both.
    const { ids: requests, copies, label } = await this.#requestsOf(old, { signal })
    const inheritsCopies = options.copies === undefined && copies > this.#deps.pinning().copies
    const pinOptions = { ...options, label: options.label ?? label, ...(inheritsCopies && { copies }) }
    const result = await pin(pinOptions)

    const successor = CID.parse(result.cid)
    if (successor.toV1().equals(old.toV1())) return result
    if (requests.length === 0) return withNote(result, `nothing was replaced, because ${old} is not pinned`)

    // The old pin can skip the trash only if the successor contains it. That cannot be checked if the successor's
    // blocks were offloaded, so a missing block counts as "not contained".
    const containsOld = await containsBlock(this.#deps.readable, successor, old, { signal }).catch(missingBlock)
    const isContained = containsOld ?? false
    const replacement = { old: `${old}`, successor: result.cid, requests, isContained, isOffloaded: offload, isByKey }

    const wantedCopies = options.copies ?? Math.max(copies, this.#deps.pinning().copies)
    const obstacle = await this.#attemptNow(replacement, wantedCopies, { signal })
    if (obstacle !== undefined) await this.#pending.add(replacement)
    if (this.#pending.size > 0) this.wake()

    if (obstacle === undefined) return result
    return withNote(result, `${old} stays pinned for now, and is removed later: ${obstacle}`)
  }

  /**
   * Retries when a member returns or joins, since it may make the awaited copies. Returns a function to unsubscribe.
   */
  follow({ components }: Online): () => void {
    return components.members.onChange(() => {
      if (this.#pending.size === 0) return

      this.#pending.retrySoon()
      this.wake()
    })
  }

  status(): string {
    return `${counted(this.#pending.size, 'replaced pin waits', 'replaced pins wait')} for copies or for a name to change`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    for (const replacement of this.#pending.takeDue()) {
      const obstacle = await this.#attempt(replacement, { signal }).catch((error) => obstacleOf(error, signal))
      if (obstacle === undefined) await this.#pending.remove(replacement)
      else this.#deps.log.debug(`the replaced pin ${replacement.old} stays for now: ${obstacle}`)
    }

    const { mostMs } = operationTimes.replaceRetry
    const delayMs = Math.min(this.#pending.delayMs, mostMs)

    // An idle peer postpones the attempts that have backed off far, but not the earlier ones.
    const isDueSoon = delayMs < mostMs / 2
    return isDueSoon ? { next: 'later', delayMs } : whileActive(delayMs)
  }

  /**
   * Waits briefly for the copies if enough members are online, and then makes the first attempt. Returns its obstacle.
   */
  async #attemptNow(replacement: Replacement, wantedCopies: number, options: Abortable): Promise<Obstacle | undefined> {
    const members = this.#deps.needOnline().components.members.members()
    // A peer that is not a member of a cluster has no `pins`, and no copies to wait for.
    const pins = clusterPins(this.#deps.pinning())
    const neededCopies = copiesNeeded(wantedCopies, this.#possibleCopies(replacement))

    if (pins) {
      const obstacle = whyWaitingIsFutile(members, neededCopies)
      if (obstacle) return obstacle
    }

    const successor = CID.parse(replacement.successor)
    const offlineCount = members.filter(({ liveness, state }) => liveness === 'dead' && state === 'joined').length
    const waitForCopies = (signal: AbortSignal) => awaitCopies(pins, successor, { neededCopies, offlineCount, signal })

    try {
      const { replaceWaitMs } = operationTimes
      const outcome = await withDeadline(this.#deps.clock, replaceWaitMs, 'copying the new pin', waitForCopies, options)
      if (outcome === 'away') return 'the new pin waits for a member that is offline'

      return await this.#attempt(replacement, options)
    } catch (error) {
      return obstacleOf(error, options.signal)
    }
  }

  /** Ends the old pin, or returns why it has to stay. Undefined also if there is nothing left to replace. */
  async #attempt(replacement: Replacement, options: Abortable): Promise<Obstacle | undefined> {
    const { requests, isContained, isByKey } = replacement
    const { members, ledger } = this.#deps.needOnline().components
    const pinning = this.#deps.pinning()
    const cid = CID.parse(replacement.old)

    const successor = await this.#statusOf(CID.parse(replacement.successor), options)
    if (!successor) return undefined

    const old = await this.#statusOf(cid, options)
    if (!old || cid.equals(CID.parse(replacement.successor))) return undefined

    const maySkipTrash = !isByKey && may(ledger, members.self, 'skipTrash')
    const possibleCopies = this.#possibleCopies(replacement)
    const decision = decideReplacement({ old, successor, possibleCopies, isContained, maySkipTrash })
    if (decision === 'wait') return `the new pin has ${successor.held} of ${successor.copies} copies`

    const name = await this.#namePointingAt(cid, options)
    if (name !== undefined) return `the name '${name}' points to it`

    // Older pins that wait to be replaced by the old pin now wait for its successor.
    await this.#pending.passOn(replacement)

    const pins = clusterPins(pinning)
    if (pins) {
      // A caller with an access key (`isByKey`) lacks an admin's rights. Its unpin counts as automatic, so the holders
      // still keep the content for a while, as their safeguard against forged removals.
      const skipsTrash = decision === 'end'
      await pins.unpin(cid, { ...options, isFinal: skipsTrash, isAutomatic: isByKey, expected: requests })
    } else {
      // Keep a local pin that was pinned again after the replacement began.
      const request = this.#localRequest(cid)
      const isSamePin = request !== undefined && requests.includes(request)
      if (isSamePin) await unpinContent(pinning, cid, options)
    }

    return undefined
  }

  #possibleCopies({ isOffloaded }: Replacement): number {
    const pinning = this.#deps.pinning()
    return holdersPossible(pinning, isOffloaded ? pinning.components?.members.self : undefined)
  }

  async #statusOf(cid: CID, options: Abortable): Promise<PinInfo | undefined> {
    try {
      return await pinStatus(this.#deps.pinning(), cid, options)
    } catch (error) {
      if (codeOf(error) === 'NOT_PINNED') return undefined
      throw error
    }
  }

  async #namePointingAt(cid: CID, options: Abortable): Promise<string | undefined> {
    const { components } = this.#deps.needOnline()
    const { members, names, ipns } = components
    if (targetOf(ipns.ownValue ?? '')?.equals(cid.toV1())) return `/ipns/${members.self}`

    // In a cluster, the publication that a key's value needs has a pin request of its own.
    const keyName = components.isAlone ? await keyPointingAt(components, cid, options) : undefined
    if (keyName) return keyName.name

    return hasRecords(components) ? await names.pointingAt(cid, options) : undefined
  }

  async #requestsOf(cid: CID, options: Abortable): ReturnType<Pins['requestsOf']> {
    const pins = clusterPins(this.#deps.pinning())
    if (pins) return await pins.requestsOf(cid, options)

    const local = this.#localRequest(cid)
    const { label } = localLabelOf(this.#deps.store.pins, this.#deps.needOnline().components, cid)
    return { ids: local === undefined ? [] : [local], copies: 0, label }
  }

  /**
   * A local pin has no requests. The time at which it was added stands in for one: pinning it again changes that too.
   */
  #localRequest(cid: CID): string | undefined {
    return this.#deps.store.pins.get(cid)?.addedMs.toString()
  }
}

/** The successor is pinned by now, so a failure only postpones the replacement. */
function obstacleOf(error: unknown, signal: AbortSignal | undefined): Obstacle {
  signal?.throwIfAborted()
  return sentenceOf(error)
}

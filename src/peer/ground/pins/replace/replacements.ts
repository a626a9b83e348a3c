// The option `replaces`: a new pin, the successor, takes the place of an old one. The old pin ends once the successor
// has its copies and no name needs the old pin. The call that pins the successor waits a few seconds for that. If an
// obstacle remains, the replacement is stored, and tried again in the background.
// A request is one act of pinning. A pin has several if it was pinned more than once.
import { CID } from 'multiformats/cid'
import { option } from '../../../../advice/option.ts'
import type { Abortable } from '../../../../base/abort.ts'
import { advise } from '../../../../base/suggestions.ts'
import { nameLabelPrefix } from '../../../../content/pins/name-tags.ts'
import { parseCid } from '../../../../core/cid.ts'
import { counted } from '../../../../core/units.ts'
import { NodeError } from '../../../home/errors.ts'
import type { KeyOptions } from '../../reading/reading.ts'
import { withNote } from '../pin-notes.ts'
import type { PinRequestOptions } from '../pin-request.ts'
import { pinsetOf } from '../pinset.ts'
import { type Replacement, replacementRows } from './jobs.ts'
import { namedPartInTheWay } from './named-parts.ts'
import { type Obstacle, obstacleOf, Retries } from './retries.ts'
import {
  decide,
  isKnownToContain,
  lackOfCopies,
  nameInTheWay,
  type SuccessorDeps,
  statusIfPinned,
  waitBriefly,
} from './successor.ts'

type ReplaceOptions = PinRequestOptions & KeyOptions & Abortable

type Pinned = { cid: string; note?: string | undefined }

/** Throws REQUEST_INVALID. */
export function replacedCidOf(replaces: string): CID {
  const cid = parseCid(replaces.trim())
  if (cid) return cid

  throw new NodeError('REQUEST_INVALID', advise`${option('replaces')} takes only a CID, not '${replaces.slice(0, 80)}'`)
}

export class PinReplacements {
  readonly pending: Retries<Replacement>
  readonly #deps: SuccessorDeps
  /** Called when nothing else keeps the old pin from ending. */
  beforeEnd = async (_replacement: Replacement, _signal: AbortSignal | undefined): Promise<Obstacle | undefined> =>
    undefined

  constructor(deps: SuccessorDeps) {
    this.#deps = deps
    this.pending = new Retries({
      name: 'replaced pins',
      table: deps.store.table('replacements'),
      rows: replacementRows,
      // Several successors may race for one pin, and all but one of them may be removed again.
      keyOf: ({ old, successor }) => `${old} ${successor}`,
      attempt: (replacement, signal) => this.#attempt(replacement, { signal }),
      statusOf: (count) =>
        `${counted(count, 'replaced pin waits', 'replaced pins wait')} for copies or for a name to change`,
      clock: deps.clock,
      log: deps.log,
    })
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

    const old = replacedCidOf(replaces)
    // Throw NO_PEER now, before anything is pinned.
    this.#deps.needOnline()

    // Read the old pin's requests before pinning. Any later request cancels the replacement, so two calls that replace
    // each other's pins cannot end both.
    const {
      ids: requests,
      isKeptByName,
      copies,
      label,
    } = await pinsetOf(this.#deps.pinning()).requestsOf(old, { signal })
    const inheritsCopies = options.copies === undefined && copies > this.#deps.pinning().copies
    const inheritedLabel = isKeptByName && label?.startsWith(nameLabelPrefix) ? undefined : label
    const pinOptions = {
      ...options,
      ...(inheritedLabel && { defaultLabel: inheritedLabel }),
      ...(inheritsCopies && { copies }),
    }
    const result = await pin(pinOptions)

    const successor = CID.parse(result.cid)
    if (successor.toV1().equals(old.toV1())) return result
    if (requests.length === 0) {
      const why = isKeptByName ? 'is kept by a name, until that changes' : 'is not pinned'
      return withNote(result, `nothing was replaced, because ${old} ${why}`)
    }

    const isContained = await isKnownToContain(this.#deps, { successor, old, signal })
    const replacement = {
      old: `${old}`,
      successor: result.cid,
      requests,
      isContained,
      isOffloaded: offload,
      isByKey,
      deployKey: options.deployment?.keyId,
    }

    const wantedCopies = options.copies ?? Math.max(copies, this.#deps.pinning().copies)
    const obstacle = await waitBriefly(this.#deps, successor, { ...replacement, copies: wantedCopies, signal })
      .then((obstacle) => obstacle ?? this.#attempt(replacement, { signal }))
      .catch((error) => obstacleOf(error, signal))
    if (obstacle === undefined) return result

    await this.pending.postpone(replacement)
    return withNote(result, `${old} stays pinned for now, and is removed later: ${obstacle}`)
  }

  /** Ends the old pin, or returns why it has to stay. Undefined also if there is nothing left to replace. */
  async #attempt(replacement: Replacement, options: Abortable): Promise<Obstacle | undefined> {
    const { requests, isByKey } = replacement
    const pinset = pinsetOf(this.#deps.pinning())
    const cid = CID.parse(replacement.old)

    const successor = await statusIfPinned(this.#deps, CID.parse(replacement.successor), options)
    if (!successor) return undefined

    const old = await statusIfPinned(this.#deps, cid, options)
    if (!old || cid.equals(CID.parse(replacement.successor))) return undefined

    const decision = decide(this.#deps, { ...replacement, old, successor })
    if (decision === 'wait') return lackOfCopies(successor)

    const endsPublication = replacement.deployKey !== undefined
    const replacing = { ...options, old: cid, successor: CID.parse(replacement.successor), endsPublication }
    const obstacle =
      (await nameInTheWay(this.#deps, cid, options)) ??
      (await namedPartInTheWay(this.#deps, replacing)) ??
      (await this.beforeEnd(replacement, options.signal))
    if (obstacle !== undefined) return obstacle

    await this.#passOn(replacement)

    // A caller with an access key (`isByKey`) lacks an admin's rights. Its unpin counts as automatic, so the holders
    // still keep the content for a while, as their safeguard against forged removals.
    const removal = { ...options, now: decision === 'end', isAutomatic: isByKey }
    if (await pinset.unpinExpected(cid, requests, removal)) return undefined

    // The pin has a request that was not expected. One of a name only delays the replacement.
    const { isKeptByName } = await pinset.requestsOf(cid, options)
    return isKeptByName ? 'a name keeps it' : undefined
  }

  /** Call before a replaced pin ends. If B ends in favor of C, a pending replacement of A by B becomes one by C. */
  async #passOn(ending: Replacement): Promise<void> {
    const { successor, isOffloaded } = ending
    const earlier = this.pending.jobs().filter((replacement) => replacement.successor === ending.old)

    for (const replacement of earlier) {
      // C is known to contain A only if C contains B and B contains A.
      const isContained = replacement.isContained && ending.isContained
      await this.pending.postpone({ ...replacement, successor, isOffloaded, isContained })
      await this.pending.remove(replacement)
    }
  }
}

// A strict (linearizable) write, as a function from a key's agreed value (its *register*) to the next. The next value
// is *proposed* to the key's voters, and is *chosen* once a majority has accepted it.
//
// A write may need several attempts. A `Change` remembers its proposals, because another proposer may complete one of
// them: the write must then succeed without being applied twice.

import { RecordsError, shownKey } from '../errors.ts'
import { recordLimits } from '../limits.ts'
import { tooManySiblings } from '../replica.ts'
import { mismatch } from '../results.ts'
import type { Rules } from '../rules.ts'
import {
  isRemoved,
  joined,
  knows,
  matches,
  type SiblingSet,
  sameVersion,
  type Version,
  versionOf,
  type Write,
} from '../version.ts'

export interface WriteRequest {
  key: string
  sign: (context: Version) => Promise<Write>
  /** The version to replace. Default: the current one. */
  context: Version | undefined
  /** For compare-and-set, the version that must be current. */
  expected: Version | undefined
  /** See `PutOptions`. */
  isExact?: boolean | undefined
  mustExist: boolean
  onReplacing?: (replaced: SiblingSet) => void
  mayReturnChosen?: boolean | undefined
}

export interface Step {
  /** The register's next value. */
  value: SiblingSet
  /** What to report once that value is chosen. */
  result: SiblingSet | RecordsError
}

/**
 * Every write is numbered by the store that issues it (see version.ts). Strict writes happen in one order, so they all
 * count as issued by one imaginary store, whose ID is this prefix and the *lineage*. The lineage stays the same until
 * `potluck recover` replaces the voters. No real store ID has this prefix.
 */
const strictStorePrefix = '!'

export const strictStoreOf = (lineage: string): string => strictStorePrefix + lineage

export function isStrictStore(store: string): boolean {
  return store.startsWith(strictStorePrefix)
}

/** How many strict writes of a lineage a value has seen. */
export function strictWrites({ seen }: SiblingSet, lineage: string): number {
  return seen.get(strictStoreOf(lineage)) ?? 0
}

export class Change {
  /**
   * How many votes this write may have received. compare-and-set.ts adds one for each voter that it asks,
   * and subtracts one for each rejection. At zero no voter has the write, so no other proposer can complete it.
   */
  possibleVotes = 0
  readonly #rules: Rules
  readonly #request: WriteRequest
  readonly #proposals: { write: Write; value: SiblingSet }[] = []

  constructor(rules: Rules, request: WriteRequest) {
    this.#rules = rules
    this.#request = request
  }

  get isConditional(): boolean {
    return this.#request.expected !== undefined
  }

  /**
   * True if the write may return as soon as it is chosen, before the replicas have it. The request must allow this, and
   * the key must have at least three voters. With two, either may answer reads from its own replica alone; with one,
   * the write has to wait for a second copy.
   */
  returnsChosen(voters: number): boolean {
    return this.#request.mayReturnChosen === true && voters >= 3
  }

  get wasProposed(): boolean {
    return this.#proposals.length > 0
  }

  /**
   * Computes the next value from the agreed `value`. `replicated` is what the replicas hold. Throws QUORUM_UNAVAILABLE
   * if it is no longer possible to tell whether an earlier proposal took effect.
   */
  async apply(value: SiblingSet, replicated: SiblingSet, lineage: string): Promise<Step> {
    const { key, sign, context, expected, isExact, mustExist, onReplacing } = this.#request

    // Has an earlier attempt of this write taken effect?
    const completed = this.#proposals.find(({ write }) => knows(value, write.id))
    if (completed) return { value, result: completed.value }

    const isOutcomeUnknown = this.#proposals.some((proposal) => mayBeForgotten(proposal.value, value))
    if (isOutcomeUnknown) {
      const sentence = `'${shownKey(key)}' changed too often to tell whether this write happened; read it and try again`
      throw new RecordsError('QUORUM_UNAVAILABLE', sentence, { retryable: true })
    }

    // A refused write leaves the value as it is.
    if (mustExist && isRemoved(value))
      return { value, result: new RecordsError('NAME_NOT_FOUND', `'${shownKey(key)}' does not exist`) }

    const isExpected = !expected || (isExact ? sameVersion(versionOf(value), expected) : matches(value, expected))
    if (!isExpected) return { value, result: mismatch(key, value) }
    onReplacing?.(value)

    // Under a strict policy, the replicas may hold plain writes that are not part of `value`. Count them as seen, so
    // that this write replaces them too.
    const currentVersion = { ...versionOf(value), seen: joined(value.seen, replicated.seen) }
    // A compare-and-set has just been checked against the current value, so it replaces that, whatever `context` says.
    const versionToReplace = context && !expected ? context : currentVersion
    const write = await sign(versionToReplace)

    // Number the write after every strict write that the value or the writer has seen.
    const store = strictStoreOf(lineage)
    const seenByWriter = write.context.seen.get(store) ?? 0
    const count = Math.max(strictWrites(value, lineage), seenByWriter) + 1

    const next = this.#rules.issue(value, write, { store, count })
    const refusal = tooManySiblings(key, next)
    if (refusal) return { value, result: refusal }

    this.#proposals.push({ write, value: next })
    return { value: next, result: next }
  }
}

/**
 * True if a proposal may have been applied and replaced, without leaving a trace in the current value.
 *
 * A value lists the writes that it has replaced in `past`. Each has a rank, which grows from older to newer writes, and
 * a full list drops the lowest ranks. For example, a proposal that includes 7 writes gets a rank of at least 7 when it
 * is replaced. If the list still has rank 5, it cannot have dropped that proposal.
 */
function mayBeForgotten(proposed: SiblingSet, { past }: SiblingSet): boolean {
  const writesInProposal = proposed.seen.values().reduce((sum, count) => sum + count, 0)

  const isFull = past.length >= recordLimits.pastIdsMax
  const hasOlderWrite = past.some(({ rank }) => rank < writesInProposal)
  return isFull && !hasOlderWrite
}

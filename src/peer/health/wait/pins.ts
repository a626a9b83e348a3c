// The part of `wait` for replicas outside the open folders: the cluster's pins, and the copies held here for others.
// The pins are listed once; after that only the unfinished ones are checked.
import { CID } from 'multiformats/cid'
import type { PinInfo } from '../../../api/pins.ts'
import type { WaitReason } from '../../../api/wait.ts'
import type { Pins } from '../../../content/pins/pins.ts'
import type { Membership } from '../../../core/ports.ts'
import type { PinningDeps } from '../../ground/pins/pinning-deps.ts'
import { pinsetOf } from '../../ground/pins/pinset.ts'
import { waitReasonsOf } from '../findings/views.ts'
import { obstacleOf, pinReasons, sufficeWithSleepers } from './decide.ts'
import type { WaitDeps } from './deps.ts'
import { waitLimits } from './limits.ts'

/** Failed pins are reported alone, because an unfinished one may wait for its provider without end. */
export async function backgroundReasons({ backgroundPins }: Pick<WaitDeps, 'backgroundPins'>): Promise<WaitReason[]> {
  const pins = await backgroundPins()
  const failed = pins.filter(({ state }) => state === 'failed')
  if (failed.length > 0) return failed.map(({ cid, why }) => ({ kind: 'abandoned', pin: cid, why }))

  return pins.map(({ cid, why }) => ({ kind: 'unfinished', pin: cid, why }))
}

export class PinWork {
  /** The number of pins that the listing found. */
  count = 0
  readonly #pinning: PinningDeps
  readonly #pins: Pins
  /** The latest reasons to wait for each unfinished pin, by CID. The pin checked longest ago comes first. */
  #unfinished: Map<string, WaitReason[]> | undefined

  constructor(pinning: PinningDeps, pins: Pins) {
    this.#pinning = pinning
    this.#pins = pins
  }

  async check(signal: AbortSignal): Promise<WaitReason[]> {
    if (this.#unfinished) await this.#checkSome(this.#unfinished, signal)
    else this.#unfinished = await this.#list(signal)

    return [...this.#unfinished.values()].flat()
  }

  #reasonsOf(info: PinInfo): WaitReason[] {
    const membership = this.#pinning.components!.members
    // Content that survives the loss of n machines has n + 1 copies. If its tolerance is unknown, count none.
    const toleratedLosses = info.tolerates?.withAway.machines
    const copiesWithAway = toleratedLosses === undefined ? 0 : toleratedLosses + 1

    // Do not wait for machines that are often off, if their copies are proven already.
    const isExcused = ({ kind }: WaitReason): boolean =>
      kind === 'away' && sufficeWithSleepers(membership, copiesWithAway, info.copies)
    return pinReasons(info).filter((reason) => !isExcused(reason))
  }

  async #list(signal: AbortSignal): Promise<Map<string, WaitReason[]>> {
    const unfinished = new Map<string, WaitReason[]>()
    this.count = 0

    for await (const info of pinsetOf(this.#pinning).list({ signal })) {
      this.count++
      const reasons = this.#reasonsOf(info)
      if (reasons.length > 0) unfinished.set(info.cid, reasons)
    }

    return unfinished
  }

  /** Checks the unfinished pins in batches, until a batch has no pin that has finished. */
  async #checkSome(unfinished: Map<string, WaitReason[]>, signal: AbortSignal): Promise<void> {
    const checkOne = async ([cidText, previousReasons]: [string, WaitReason[]]): Promise<void> => {
      const cid = CID.parse(cidText)
      const info = await this.#pins.status(cid, { signal })

      let reasons = previousReasons
      if (info) reasons = this.#reasonsOf(info)
      else if (await this.#pins.isRemoved(cid, { signal })) reasons = []

      // Deleting it first moves an unfinished pin to the end.
      unfinished.delete(cidText)
      if (reasons.length > 0) unfinished.set(cidText, reasons)
    }

    let sizeBefore: number
    do {
      sizeBefore = unfinished.size
      const batch = unfinished.entries().take(waitLimits.pinsAtOnce).toArray()
      await Promise.all(batch.map(checkOne))
    } while (unfinished.size < sizeBefore)
  }
}

/**
 * Reasons to wait that no pin's status shows: replicas being fetched here, unchecked or incomplete locked content, and
 * missing copies of folders whose IDs are not in `except`.
 */
export async function holdingReasons(
  pins: Pins,
  { except, membership, copies }: { except: readonly string[]; membership: Membership; copies: number },
  signal: AbortSignal,
): Promise<WaitReason[]> {
  const shortage = await pins.shortage({ except, signal })
  const { isCopying, doubt, unreached } = shortage
  const { reservedBytes } = pins.summary()
  const lockDoubts = new Set(pins.pool.doubtedLocks().values())
  const reasons: WaitReason[] = []

  if (reservedBytes > 0) reasons.push({ kind: 'holding', bytes: reservedBytes })
  if (isCopying || lockDoubts.has('checking')) reasons.push({ kind: 'copying' })
  if (lockDoubts.has('incomplete')) reasons.push(...waitReasonsOf([{ cause: 'lock' }]))
  if (doubt) reasons.push(...waitReasonsOf([{ cause: 'doubt', doubt, unreached }]))

  for (const { cause, copies: keptCopies = 0, why } of shortage.reasons) {
    if (cause === 'members') continue
    if (cause === 'away' && sufficeWithSleepers(membership, keptCopies, copies)) continue

    reasons.push({ kind: obstacleOf(cause), why })
  }

  return reasons
}

// Detects that two machines run with the identity of this peer. Others then know a claim of ours that we have not made. That
// happens once after our disk was lost or restored, and a much higher incarnation settles it. If it happens again and again, a
// copy of this home runs elsewhere: both stop outbidding each other, and people are told.
import { limits } from '../../core/limits.ts'
import type { Claim } from '../../core/member.ts'
import { times } from '../../core/times.ts'

/** More claims than any peer makes in its life, and few enough for 2^30 such steps. */
export const outbidBy = 2 ** 23

export class Duplicates {
  #metMs: number[] = []
  #duplicate: { place: string; untilMs: number } | undefined

  /** Others have this claim of ours, which is not ours. True if it is to be outbid; `isNews` if the duplicate was not known of. */
  met(claim: Claim, nowMs: number): { claims: boolean; isNews: boolean } {
    this.#metMs = this.#metMs.filter((ms) => nowMs - ms < times.outbidWithinMs)
    if (this.#metMs.length >= limits.outbidsMax) return { claims: false, isNews: false }
    this.#metMs.push(nowMs)
    if (this.#metMs.length < limits.outbidsMax) return { claims: true, isNews: false }
    const isNews = this.duplicate(nowMs) === undefined
    const place = `zone ${claim.zone}, ${claim.addresses[0] ?? 'no address'}`
    this.#duplicate = { place, untilMs: nowMs + 2 * times.outbidWithinMs }
    // Once more, so that the other hears it as often.
    return { claims: true, isNews }
  }

  /** It was met in person. True if it was not known of. */
  seen(place: string, nowMs: number): boolean {
    const isNews = this.duplicate(nowMs) === undefined
    const untilMs = Math.max(this.#duplicate?.untilMs ?? 0, nowMs + 3 * times.copyMetEveryMs)
    this.#duplicate = { place: isNews ? place : this.#duplicate!.place, untilMs }
    return isNews
  }

  /** Where the other is, while there is one. */
  duplicate(nowMs: number): string | undefined {
    return this.#duplicate && nowMs < this.#duplicate.untilMs ? this.#duplicate.place : undefined
  }
}

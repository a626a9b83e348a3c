// Detects that two machines run with this peer's identity. The symptom is a claim (a member's signed description of
// itself) that is signed with our key but unknown to us. That happens once after a disk is lost or restored. We then
// "outbid" the claim: we sign one with a much higher incarnation, the counter that orders a member's claims. If it
// keeps happening, a copy of this home directory runs elsewhere: both peers warn the user, and outbid at most
// `outbidsMax` times per `outbidWithinMs`.

import type { Claim } from '../../core/member.ts'
import { times } from '../../core/times.ts'
import { memberLimits, memberTimes } from './limits.ts'

/** The jump in incarnation: more claims than any peer ever makes, yet small enough for 2^30 jumps. */
export const outbidBy = 2 ** 23

export class Duplicates {
  #recentOutbidsMs: number[] = []
  #duplicate: { place: string; untilMs: number } | undefined

  /**
   * Records an unknown claim signed with our key. In the result, `claims` is true if the caller should outbid it, and
   * `isNews` is true if a duplicate has just been detected.
   */
  noteUnknownClaim(claim: Claim, nowMs: number): { claims: boolean; isNews: boolean } {
    this.#recentOutbidsMs = this.#recentOutbidsMs.filter((ms) => nowMs - ms < memberTimes.outbidWithinMs)
    if (this.#recentOutbidsMs.length >= memberLimits.outbidsMax) return { claims: false, isNews: false }

    this.#recentOutbidsMs.push(nowMs)
    if (this.#recentOutbidsMs.length < memberLimits.outbidsMax) return { claims: true, isNews: false }

    const isNews = this.duplicate(nowMs) === undefined
    const place = `zone '${claim.zone}', ${claim.addresses[0] ?? 'no address'}`
    this.#duplicate = { place, untilMs: nowMs + 2 * memberTimes.outbidWithinMs }

    // Outbid one last time, so that the other machine also sees `outbidsMax` unknown claims and warns its user.
    return { claims: true, isNews }
  }

  /** Records direct contact with a duplicate. True if none was known before. */
  seen(place: string, nowMs: number): boolean {
    const isNews = this.duplicate(nowMs) === undefined
    const untilMs = Math.max(this.#duplicate?.untilMs ?? 0, nowMs + 3 * times.duplicateRecheckMs)
    this.#duplicate = { place: isNews ? place : this.#duplicate!.place, untilMs }
    return isNews
  }

  /** The location of the duplicate, if one was detected recently. */
  duplicate(nowMs: number): string | undefined {
    return this.#duplicate && nowMs < this.#duplicate.untilMs ? this.#duplicate.place : undefined
  }
}

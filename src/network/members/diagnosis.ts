// Finds the membership problems that the user must fix: a second machine with this peer's identity, a different
// cluster secret, or members that keep hanging up. problems.ts has their wording.
import type { Trouble } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Handshakes } from './handshake.ts'
import type { MemberList, MemberListDeps } from './member-list.ts'
import { hangsUp, otherSecret, sentenceOfTrouble, usedTwice } from './problems.ts'

type DiagnosisDeps = Pick<MemberListDeps, 'admissions' | 'log'>

export class Diagnosis {
  readonly #deps: DiagnosisDeps
  readonly #self: PeerId
  readonly #memberList: MemberList
  readonly #handshakes: Handshakes
  /** The last warning logged. Several members often cause the same one, which is not repeated. */
  #lastWarning: string | undefined

  constructor(deps: DiagnosisDeps, self: PeerId, memberList: MemberList, handshakes: Handshakes) {
    this.#deps = deps
    this.#self = self
    this.#memberList = memberList
    this.#handshakes = handshakes
  }

  /** A problem with this peer's own membership. */
  ownTrouble(): Trouble | undefined {
    return this.#duplicateTrouble() ?? this.#connectionTrouble()
  }

  /** The problem to show beside a member in the list of members. */
  troubleOf(peer: PeerId): Trouble | undefined {
    if (peer === this.#self) return this.#duplicateTrouble()
    if (!this.#handshakes.hasOtherSecret(peer)) return undefined
    return this.#otherSecretTrouble(peer, { isSelfAccepted: this.#handshakes.provenPeers().length > 0 })
  }

  /** Call when a handshake has shown that `peer` has another secret. */
  warnOfOtherSecret(peer: PeerId): void {
    const sentence = sentenceOfTrouble(this.troubleOf(peer)!)
    if (sentence !== this.#lastWarning) this.#deps.log.warn(sentence)

    this.#lastWarning = sentence
  }

  #duplicateTrouble(): Trouble | undefined {
    const { duplicate } = this.#memberList
    return duplicate === undefined ? undefined : usedTwice(duplicate)
  }

  #connectionTrouble(): Trouble | undefined {
    if (this.#memberList.isForgotten(this.#self) || this.#handshakes.provenPeers().length > 0) return undefined

    const claims = this.#memberList.claims()
    const withOtherSecret = claims.find(({ peer }) => this.#handshakes.hasOtherSecret(peer))
    if (withOtherSecret) return this.#otherSecretTrouble(withOtherSecret.peer, { isSelfAccepted: false })

    const hangingUp = claims.find(({ peer }) => this.#handshakes.keepsHangingUp(peer))
    return hangingUp && hangsUp(hangingUp.peer, this.#roleToRestore(this.#self))
  }

  /** `peer` has another secret. If some member accepts this machine, `peer` must join again; if not, this one must. */
  #otherSecretTrouble(peer: PeerId, { isSelfAccepted }: { isSelfAccepted: boolean }): Trouble {
    const outsider = isSelfAccepted ? peer : this.#self
    return otherSecret(peer, { isMet: isSelfAccepted, role: this.#roleToRestore(outsider) })
  }

  #roleToRestore(peer: PeerId): string | undefined {
    const { admissions } = this.#deps
    // A forgotten machine has no role any more. The advice then shows the placeholder ROLE instead of suggesting a
    // role, since the machine may have been a friend's storage machine.
    return admissions && (admissions.roleOf(peer) ?? 'ROLE')
  }
}

// Remembers what members report to each other: the problems that each other member has last reported about itself, and
// those that this machine reports. exchange.ts sends the reports.
import type { Member } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import { isKnownKind, type MonitorState, type Report } from './formats.ts'
import { problemLimits } from './limits.ts'
import { forOutside, type Problem } from './problem.ts'

type Reported = NonNullable<Report['problems']>

export class MemberReports {
  /** This machine's problems as reported to the other members; undefined until they are known. */
  own: Reported | undefined
  readonly #byPeer: Map<PeerId, Reported>

  constructor(stored: MonitorState['reported']) {
    this.#byPeer = new Map(stored.map(({ peer, problems }) => [peer, problems]))
  }

  get stored(): MonitorState['reported'] {
    return Array.from(this.#byPeer, ([peer, problems]) => ({ peer, problems }))
  }

  of(peer: PeerId): Reported {
    return this.#byPeer.get(peer) ?? []
  }

  /**
   * An empty list clears the member's problems. Undefined means that it does not know them yet, and changes nothing.
   */
  receive(from: PeerId, problems: Report['problems']): void {
    if (problems?.length) this.#byPeer.set(from, problems.filter(isKnownKind))
    else if (problems) this.#byPeer.delete(from)
  }

  keepOnly(members: readonly Member[]): void {
    for (const peer of this.#byPeer.keys()) {
      if (!members.some((member) => member.peer === peer)) this.#byPeer.delete(peer)
    }
  }

  /** Sets `own` to the problems that concern the machine `self`. Calls `onChange` first if their IDs have changed. */
  updateOwn(problems: readonly Problem[], self: PeerId | undefined, onChange: () => void): void {
    const own = problems.filter(({ peer }) => peer !== undefined && peer === self).slice(0, problemLimits.problemsMax)
    if (idsOf(own) !== idsOf(this.own)) onChange()

    this.own = own.map(forOutside).map(({ id, kind, folder, what, mend }) => ({ id, kind, folder, what, mend }))
  }
}

function idsOf(problems: readonly Pick<Problem, 'id'>[] | undefined): string | undefined {
  return problems?.map(({ id }) => id).join()
}

// A log of when machines joined, went offline, returned and left, as seen from this one. The member list has only the
// current state. The log is stored, so it survives a restart; the oldest entries are dropped.
import type { Clock } from '../../../base/clock.ts'
import { limits } from '../../../core/limits.ts'
import type { Member } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Table } from '../../../core/ports.ts'
import { count, list, message, peerId, row, type TypeOf, word } from '../../../core/shapes.ts'
import { NodeError } from '../../home/errors.ts'
import { operationLimits } from '../limits.ts'

const event = row('machine event', {
  peer: peerId,
  atMs: count('time'),
  what: word('event', ['joined', 'left', 'away', 'back']),
})
export type MachineEvent = TypeOf<typeof event>

const seen = row('seen machine', { peer: peerId, is: word('state', ['here', 'away', 'left']) })
type Seen = TypeOf<typeof seen>

const kept = message(
  row('machine log', {
    events: list('machine events', event, operationLimits.machineEventsMax),
    seen: list('seen machines', seen, limits.membersMax + limits.forgottenMax),
  }),
  { refuse: (what) => new NodeError('HOME_INVALID', `the home directory has ${what} in its machine log`) },
)
export type MachineLogState = ReturnType<typeof kept.decode>

type ObservedMember = Pick<Member, 'peer' | 'state' | 'liveness'>

/**
 * Compares the members with their last known states. A machine counts as away, or back, only once two checks in a row
 * agree, so a few missed probes, or this machine waking from sleep, cause no event. `doubted` holds the unconfirmed
 * states from the previous check.
 */
export function noticed(
  before: readonly Seen[],
  doubted: ReadonlyMap<PeerId, Seen['is']>,
  members: readonly ObservedMember[],
): { news: Pick<MachineEvent, 'peer' | 'what'>[]; seen: Seen[]; doubted: Map<PeerId, Seen['is']> } {
  const known = new Map(before.map(({ peer, is }) => [peer, is]))
  const result = { news: [] as Pick<MachineEvent, 'peer' | 'what'>[], seen: [] as Seen[], doubted: new Map() }
  for (const { peer, state, liveness } of members) {
    const was = known.get(peer)
    const is = state === 'left' ? 'left' : liveness === 'dead' ? 'away' : 'here'
    const isSure = is === 'left' || was === undefined || doubted.get(peer) === is
    if (is !== was && !isSure) result.doubted.set(peer, is)
    result.seen.push({ peer, is: isSure ? is : was! })
    // The very first check logs no events, because the machines that it finds may have joined long ago.
    if (is === was || !isSure || before.length === 0) continue
    const came = was === undefined || was === 'left' ? 'joined' : 'back'
    if (was !== undefined || is !== 'left') result.news.push({ peer, what: is === 'here' ? came : is })
  }
  return result
}

const key = 'machines'

export class MachineLog {
  readonly #table: Table
  readonly #clock: Clock
  #state: MachineLogState
  #doubted: ReadonlyMap<PeerId, Seen['is']> = new Map()

  constructor(table: Table, clock: Clock) {
    this.#table = table
    this.#clock = clock
    const bytes = table.get(key)
    this.#state = bytes ? kept.decode(bytes) : { events: [], seen: [] }
  }

  /** The oldest first. */
  get events(): readonly MachineEvent[] {
    return this.#state.events
  }

  /** Checks the members, and writes to disk only if something has changed. */
  async observe(members: readonly ObservedMember[]): Promise<void> {
    const { news, seen, doubted } = noticed(this.#state.seen, this.#doubted, members)
    this.#doubted = doubted
    if (news.length === 0 && seen.length === this.#state.seen.length) return
    const atMs = Math.max(0, Math.round(this.#clock.nowMs()))
    const events = [...this.#state.events, ...news.map((one) => ({ ...one, atMs }))].slice(
      -operationLimits.machineEventsMax,
    )
    this.#state = { events, seen }
    await this.#table.write([{ put: key, value: kept.encode(this.#state) }])
  }
}

// A log of when machines joined, went offline, returned and left, as seen from this one. The member list has only the
// current state. The log is stored, so it survives a restart; the oldest entries are dropped.
import type { Clock } from '../../../base/clock.ts'
import { limits } from '../../../core/limits.ts'
import type { Member } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Table } from '../../../core/ports.ts'
import { count, list, message, peerId, row, type TypeOf, word } from '../../../core/shapes.ts'
import { operationLimits } from '../../ground/limits.ts'
import { NodeError } from '../../home/errors.ts'

const event = row('machine event', {
  peer: peerId,
  atMs: count('time'),
  what: word('event', ['joined', 'left', 'away', 'back']),
})
export type MachineEvent = TypeOf<typeof event>

const seen = row('seen machine', { peer: peerId, is: word('state', ['here', 'away', 'left']) })
type Seen = TypeOf<typeof seen>

const storedLog = message(
  row('machine log', {
    events: list('machine events', event, operationLimits.machineEventsMax),
    seen: list('seen machines', seen, limits.membersMax + limits.forgottenMax),
  }),
  { refuse: (what) => new NodeError('HOME_INVALID', `the home directory has ${what} in its machine log`) },
)
export type MachineLogState = ReturnType<typeof storedLog.decode>

type ObservedMember = Pick<Member, 'peer' | 'state' | 'liveness'>
type News = Pick<MachineEvent, 'peer' | 'what'>

interface Noticed {
  news: News[]
  seen: Seen[]
  doubted: Map<PeerId, Seen['is']>
}

/**
 * Compares the members with their last known states. A machine counts as away, or back, only once two checks in a row
 * agree, so a few missed probes, or this machine waking from sleep, cause no event. `doubted` holds the unconfirmed
 * states from the previous check.
 */
export function noticed(
  before: readonly Seen[],
  doubted: ReadonlyMap<PeerId, Seen['is']>,
  members: readonly ObservedMember[],
): Noticed {
  const previousStates = new Map(before.map(({ peer, is }) => [peer, is]))
  // The very first check logs no events, because the machines that it finds may have joined long ago.
  const isFirstCheck = before.length === 0
  const result: Noticed = { news: [], seen: [], doubted: new Map() }

  for (const member of members) {
    const { peer } = member
    const previous = previousStates.get(peer)
    const current = stateOf(member)

    const isConfirmed = current === 'left' || previous === undefined || doubted.get(peer) === current
    if (!isConfirmed) {
      if (current !== previous) result.doubted.set(peer, current)
      result.seen.push({ peer, is: previous })
      continue
    }

    result.seen.push({ peer, is: current })
    const what = isFirstCheck ? undefined : eventBetween(previous, current)
    if (what) result.news.push({ peer, what })
  }

  return result
}

function stateOf({ state, liveness }: ObservedMember): Seen['is'] {
  if (state === 'left') return 'left'
  return liveness === 'dead' ? 'away' : 'here'
}

function eventBetween(previous: Seen['is'] | undefined, current: Seen['is']): News['what'] | undefined {
  if (current === previous) return undefined
  if (current === 'left' && previous === undefined) return undefined
  if (previous === undefined) return 'joined'
  if (current !== 'here') return current

  return previous === 'away' ? 'back' : 'joined'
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
    this.#state = bytes ? storedLog.decode(bytes) : { events: [], seen: [] }
  }

  /** The oldest first. */
  get events(): readonly MachineEvent[] {
    return this.#state.events
  }

  /** The events, followed by the joins that the next check will log. A user looks for those at once. */
  withNewJoins(members: readonly ObservedMember[]): MachineEvent[] {
    const { news } = noticed(this.#state.seen, new Map(), members)
    const joins = news.filter(({ what }) => what === 'joined')

    return [...this.events, ...this.#stamped(joins)]
  }

  /** Checks the members, and writes to disk only if something has changed. */
  async observe(members: readonly ObservedMember[]): Promise<void> {
    const { news, seen, doubted } = noticed(this.#state.seen, this.#doubted, members)
    this.#doubted = doubted
    if (news.length === 0 && seen.length === this.#state.seen.length) return

    const events = [...this.#state.events, ...this.#stamped(news)]

    this.#state = { events: events.slice(-operationLimits.machineEventsMax), seen }
    await this.#table.write([{ put: key, value: storedLog.encode(this.#state) }])
  }

  #stamped(news: readonly News[]): MachineEvent[] {
    const atMs = Math.max(0, Math.round(this.#clock.nowMs()))
    return news.map((event) => ({ ...event, atMs }))
  }
}

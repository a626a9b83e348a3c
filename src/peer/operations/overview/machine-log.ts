// When machines joined, went away, came back and left, as this one saw it. Nobody else keeps that: membership knows only how things are
// now. Written down, so that a restart forgets nothing; the oldest entries go.
import type { Clock } from '../../../base/clock.ts'
import { limits } from '../../../core/limits.ts'
import type { Member } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Table } from '../../../core/ports.ts'
import { count, list, message, peerId, row, type TypeOf, word } from '../../../core/shapes.ts'
import { NodeError } from '../../home/errors.ts'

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
    events: list('machine events', event, limits.machineEventsMax),
    seen: list('seen machines', seen, limits.membersMax + limits.forgottenMax),
  }),
  { refuse: (what) => new NodeError('HOME_INVALID', `the home has ${what} in its machine log`) },
)
export type MachineLogState = ReturnType<typeof kept.decode>

type Looked = Pick<Member, 'peer' | 'state' | 'liveness'>

/**
 * What a look at the members tells. A machine is away, or back, once two looks in a row say so: one that missed a few answers, or
 * this one just after it slept, is no news. `doubted` is what the last look would have said. Pure.
 */
export function noticed(
  before: readonly Seen[],
  doubted: ReadonlyMap<PeerId, Seen['is']>,
  members: readonly Looked[],
): { news: Pick<MachineEvent, 'peer' | 'what'>[]; seen: Seen[]; doubted: Map<PeerId, Seen['is']> } {
  const known = new Map(before.map(({ peer, is }) => [peer, is]))
  const result = { news: [] as Pick<MachineEvent, 'peer' | 'what'>[], seen: [] as Seen[], doubted: new Map() }
  for (const { peer, state, liveness } of members) {
    const was = known.get(peer)
    const is = state === 'left' ? 'left' : liveness === 'dead' ? 'away' : 'here'
    const isSure = is === 'left' || was === undefined || doubted.get(peer) === is
    if (is !== was && !isSure) result.doubted.set(peer, is)
    result.seen.push({ peer, is: isSure ? is : was! })
    // Whoever looks for the first time finds machines that have been there for long.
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

  /** Looks at the members; writes only when something is new. */
  async look(members: readonly Looked[]): Promise<void> {
    const { news, seen, doubted } = noticed(this.#state.seen, this.#doubted, members)
    this.#doubted = doubted
    if (news.length === 0 && seen.length === this.#state.seen.length) return
    const atMs = Math.max(0, Math.round(this.#clock.nowMs()))
    const events = [...this.#state.events, ...news.map((one) => ({ ...one, atMs }))].slice(-limits.machineEventsMax)
    this.#state = { events, seen }
    await this.#table.write([{ put: key, value: kept.encode(this.#state) }])
  }
}

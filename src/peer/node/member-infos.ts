// Lists the members of a cluster with their roles and their use of space. The ledger is the signed history of roles.
// The vault is the second instance of records and pins, which holds only encrypted content.
import type { MemberInfo } from '../../api/cluster.ts'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { ringOf } from '../../content/placement/ring.ts'
import type { Member } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { lastDateMs } from '../../core/units.ts'
import { sentenceOfTrouble } from '../../network/members/problems.ts'
import type { Components } from './assemble.ts'
import { nodeTimes } from './limits.ts'
import type { MachineNames } from './machines.ts'
import { leftMachines } from './membership.ts'

type ListingDeps = Pick<Components, 'members' | 'pins' | 'ledger' | 'vault'>

/** Lists all members, and asks the live ones how much they store. */
export async function memberInfos(
  components: ListingDeps,
  names: MachineNames,
  { clock, lastSeen, ...options }: Abortable & { clock: Clock; lastSeen?: ReadonlyMap<PeerId, number | undefined> },
): Promise<MemberInfo[]> {
  const { members, ledger } = components
  const roleOf = (peer: PeerId) => (ledger.hasRoles ? { role: ledger.roleOf(peer) } : {})
  const ring = ringOf(members.view())

  const infos = members.members().map(async (member) => ({
    peerId: member.peer,
    name: names.get(member.peer),
    self: member.peer === members.self,
    state: member.state,
    ...roleOf(member.peer),
    liveness: member.liveness,
    ...(member.presence && { presence: member.presence }),
    ...lastSeenOf(member, clock, lastSeen),
    zone: member.zone,
    capacity: member.capacity,
    ...(await spaceOf(components, member, clock, options)),
    share: ring.share(member.peer),
    latencyMs: member.latencyMs,
    addresses: member.addresses,
    trouble: member.trouble && sentenceOfTrouble(member.trouble),
  }))

  // Machines that have redeemed an invite but never connected are listed too, because they already have its rights.
  const neverConnected = ledger.admitted().filter((peer) => !members.member(peer))

  const memberEntries = await Promise.all(infos)
  const neverConnectedEntries = neverConnected.map((peerId) => ({
    peerId,
    ...neverSeen,
    ...roleOf(peerId),
    addresses: [],
  }))
  const leftEntries = leftMachines(components).map((peerId) => ({
    peerId,
    name: names.get(peerId),
    ...neverSeen,
    state: 'left' as const,
    addresses: [],
  }))
  return [...memberEntries, ...neverConnectedEntries, ...leftEntries]
}

const minuteMs = 60_000

function lastSeenOf(
  { peer, liveness }: Member,
  clock: Clock,
  lastSeen: ReadonlyMap<PeerId, number | undefined> | undefined,
): Pick<MemberInfo, 'lastSeen'> {
  // Rounded to the minute, so that the entries of live members do not change with every call.
  const atMs = liveness === 'alive' ? Math.floor(clock.nowMs() / minuteMs) * minuteMs : lastSeen?.get(peer)
  if (atMs === undefined) return {}

  return { lastSeen: new Date(Math.min(atMs, lastDateMs)).toISOString() }
}

const neverSeen = {
  self: false,
  state: 'joined',
  liveness: 'dead',
  zone: '',
  capacity: 0,
  used: null,
  share: 0,
} as const

/** `used` is null if the member does not answer. Members that are not alive are not asked. */
async function spaceOf(
  { members, pins, ledger, vault }: ListingDeps,
  { peer, state, liveness }: Member,
  clock: Clock,
  options: Abortable,
): Promise<Pick<MemberInfo, 'used' | 'free' | 'stored'>> {
  const isReachable = liveness === 'alive' || peer === members.self
  if (state === 'left' || !isReachable) return { used: null }

  // A storage machine takes part only in the vault, so a request to or from one goes through the vault's pins.
  const isInVault = ledger.roleOf(peer) === 'storage' || ledger.roleOf(members.self) === 'storage'
  const ask = (signal: AbortSignal) => {
    const vaultPins = isInVault ? vault()?.pins : undefined
    return (vaultPins ?? pins).space(peer, { signal })
  }

  try {
    const space = await withDeadline(clock, nodeTimes.usedBytesMs, `asking ${peer}`, ask, options)
    const { usedBytes: used, freeBytes: free, storedBytes: stored } = space
    return { used, ...(free !== undefined && { free }), ...(stored !== undefined && { stored }) }
  } catch {
    options.signal?.throwIfAborted()
    return { used: null }
  }
}

// Operations on the members of a cluster: listing them, finding one by name, leaving after handing everything off,
// forgetting a lost member, and replacing the secret. The ledger is the signed history of roles. The vault is the
// second instance of records and pins, which holds only encrypted content. An heir is a member that can take over data.

import * as commands from '../../advice/commands.ts'
import type { MemberInfo, Rotated } from '../../api/cluster.ts'
import type { LongOptions } from '../../api/operation.ts'
import { type Abortable, abortable, withDeadline } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { logged } from '../../base/failures.ts'
import { ringOf } from '../../content/placement/ring.ts'
import { isSameMachineName } from '../../core/input/names.ts'
import type { Member } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { times } from '../../core/times.ts'
import { formatSize, lastDateMs } from '../../core/units.ts'
import { sentenceOfTrouble } from '../../network/members/problems.ts'
import { NodeError } from '../home/errors.ts'
import { requireMayBeForgotten } from './access/role-checks.ts'
import type { Components } from './assemble.ts'
import { affectedBy } from './kits.ts'
import { nodeTimes } from './limits.ts'
import { type MachineNames, machinePrefix } from './machines.ts'
import type { Online } from './online.ts'

type ListingDeps = Pick<Components, 'members' | 'pins' | 'ledger' | 'vault'>
type LeavingDeps = Pick<Components, 'members' | 'pins' | 'ledger' | 'vault' | 'records'>
/** The readable records and pins, or the vault. */
type RecordsAndPins = Pick<Components, 'records' | 'pins'>

/** A shorter suffix of a peer ID could match by chance. */
const idSuffixMin = 6

/** Throws NO_MEMBER unless this machine is a member of a cluster. */
export function requireMember<T extends Pick<Components, 'members'>>(components: T): T {
  const { standing } = components.members
  if (standing === 'none')
    throw new NodeError(
      'NO_MEMBER',
      'only a member of a cluster can do this; this peer is a hub, which only relays, or is in the open network, which has no members',
    )
  if (standing === 'forgotten') throw new NodeError('NO_MEMBER', components.members.status())

  return components
}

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
  return [...memberEntries, ...neverConnectedEntries]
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

export interface LeaveOptions extends LongOptions {
  /** Runs after the checks that can refuse the leave, before anything is handed off. */
  prepare?: ((signal: AbortSignal) => Promise<void>) | undefined
  /** Runs after the handoff. True if it has waited for writes, which need another handoff. */
  awaitWrites?: ((signal: AbortSignal) => Promise<boolean>) | undefined
}

/**
 * Hands everything off, then leaves. There is no timeout. If the signal aborts, the member stays `leaving` and
 * continues the handoff in the background. Throws NO_HEIR.
 */
export async function leaveCluster(
  cluster: LeavingDeps,
  clock: Clock,
  { signal = new AbortController().signal, onProgress, prepare, awaitWrites }: LeaveOptions,
): Promise<void> {
  const { members, ledger } = cluster
  const others = members.members().filter(({ peer, state }) => peer !== members.self && state !== 'left')

  // This machine signs its 'left' statement last. If that exists, the handoff was completed before a crash.
  const wasHandedOff = ledger.standingOf(members.self) === 'left'
  const toHandOff = wasHandedOff ? [] : dataToHandOff(cluster, others)

  const mustHandOff = !wasHandedOff && others.length > 0
  if (mustHandOff) await prepare?.(signal)
  await members.beginLeave()

  // Writes that arrive during a handoff need another one, so repeat until `awaitWrites` has had nothing to wait for.
  for (;;) {
    for (const { records, pins } of toHandOff) await handOff({ records, pins, members }, clock, { signal, onProgress })
    if (!mustHandOff || !awaitWrites) break

    const hadWrites = await awaitWrites(signal)
    if (!hadWrites) break
  }

  const isAdmitted = ledger.hasRoles && ledger.roleOf(members.self) !== undefined
  if (isAdmitted && others.length > 0) await ledger.assign(members.self, 'left')
  await abortable(members.finishLeave(), signal)
}

/** Readable data can go only to members that may read it, and the vault to any member. Throws NO_HEIR. */
function dataToHandOff(cluster: LeavingDeps, others: readonly Member[]): RecordsAndPins[] {
  const { members, ledger } = cluster
  const isStorage = (peer: PeerId) => ledger.roleOf(peer) === 'storage'
  const parts: RecordsAndPins[] = []

  const readers = others.filter(({ peer }) => !isStorage(peer))
  if (!isStorage(members.self) && checkForHeir(cluster, readers)) parts.push(cluster)

  // Do not hand off the vault if the ledger is empty. It is then open only for the locks of a former cluster, and no
  // other member has a vault.
  const vault = ledger.isEmpty ? undefined : cluster.vault()
  if (vault && checkForHeir(vault, others)) parts.push(vault)

  return parts
}

async function handOff(
  { members, records, pins }: RecordsAndPins & Pick<Components, 'members'>,
  clock: Clock,
  { signal, onProgress }: LongOptions,
): Promise<void> {
  const progress = new HandoffProgress({ members, records, pins }, onProgress)

  // Continue until no records and no content are left to hand off. Then ask for fresh proofs of the copies: those that
  // others had when the handoff began may have been lost since.
  const isDrained = (): boolean => records.drained() && pins.drained()
  while (!isDrained() || !(await pins.proveDrained({ signal }))) {
    progress.report()
    await sleep(clock, times.drainPollMs, signal)
  }
}

/** Reports the handoff of the records, counted in partitions, and after that the copying of content, in bytes. */
class HandoffProgress {
  readonly #part: RecordsAndPins & Pick<Components, 'members'>
  readonly #onProgress: LongOptions['onProgress']
  #totalPartitions = 0
  #totalBytes = 0

  constructor(part: RecordsAndPins & Pick<Components, 'members'>, onProgress: LongOptions['onProgress']) {
    this.#part = part
    this.#onProgress = onProgress
  }

  report(): void {
    const { members, records, pins } = this.#part
    const partitionsLeft = records.status().partitionsToHandOver
    const bytesLeft = pins.bytesToHandOver()

    // The totals can grow as the other members learn that this one is leaving.
    this.#totalPartitions = Math.max(this.#totalPartitions, partitionsLeft)
    this.#totalBytes = Math.max(this.#totalBytes, bytesLeft)

    const absent = absentMembersNote(members)
    if (records.drained()) {
      const total = this.#totalBytes
      const done = total - bytesLeft
      this.#onProgress?.({ phase: 'copying', done, total, unit: 'bytes', note: absent ?? copyingNote(pins) })
    } else {
      const total = this.#totalPartitions
      const done = total - partitionsLeft
      const content = bytesLeft > 0 ? `and ${formatSize(bytesLeft)} of content` : undefined
      this.#onProgress?.({ phase: 'handing off', done, total, unit: 'partitions', note: absent ?? content })
    }
  }
}

function absentMembersNote(members: Components['members']): string | undefined {
  const absent = members.members().filter(({ state, liveness }) => state === 'joined' && liveness === 'dead')
  if (absent.length === 0) return undefined

  return `(may wait for ${absent.map(({ peer }) => peer).join(', ')}; wake or start them, or forget one that is lost)`
}

function copyingNote(pins: Components['pins']): string {
  if (pins.orphansHere().length > 0) return `(waits until '${commands.pinOrphans()}' lists none)`

  return 'to other machines, and verifying their copies'
}

/**
 * Returns true if another member can take over. If none can, returns false when there is no data, and otherwise throws
 * NO_HEIR: a leaving member no longer owns any records, so its data would become unreachable.
 */
function checkForHeir(part: RecordsAndPins, others: readonly Member[]): boolean {
  const heirs = others.filter(({ state, capacity }) => state === 'joined' && capacity > 0)
  if (heirs.some(({ liveness }) => liveness !== 'dead')) return true
  if (!holdsData(part)) return false

  if (heirs.length === 0)
    throw new NodeError(
      'NO_HEIR',
      'no other member offers storage space, so no machine can take over the data of this peer; to discard this peer and its data for good, stop it and delete its home directory',
      { retryable: false },
    )

  throw new NodeError(
    'NO_HEIR',
    `none of the members that could take over the data of this peer is online; try again when ${heirs.map(({ peer }) => peer).join(' or ')} is back`,
    { retryable: true },
  )
}

function holdsData({ records, pins }: RecordsAndPins): boolean {
  // Records of machine names do not count: a name is useless once its machine is gone.
  const holdsRecords =
    records.status().keys > 0 && [...records.local()].some(({ key }) => !key.startsWith(machinePrefix))

  return holdsRecords || pins.summary().pins > 0
}

/** Long enough for a direct and an indirect probe on a busy machine. */
const probeWait = { mostMs: 10_000, pollMs: 100 }

/** Waits while a member counts as alive although its connection has closed, as just after it was stopped. */
async function waitUntilProbed(
  { components: { members }, host }: Pick<Online, 'components' | 'host'>,
  peer: PeerId,
  { clock, signal }: Abortable & { clock: Clock },
): Promise<void> {
  const isInDoubt = (): boolean => {
    const member = members.member(peer)
    const seemsAlive = member?.state === 'joined' && member.liveness === 'alive'
    if (peer === members.self || !seemsAlive) return false

    return !host.network.connected().some((connection) => connection.peer === peer)
  }

  const untilMs = clock.monotonicMs() + probeWait.mostMs
  while (isInDoubt() && clock.monotonicMs() < untilMs) await sleep(clock, probeWait.pollMs, signal)
}

/** Throws REQUEST_INVALID for this peer itself or a live member, REF_NOT_FOUND for a non-member, and ROLE_REFUSED. */
export async function forgetMember(
  { components, machines, folders, host }: Online,
  given: string,
  { signal, acceptLoss, clock }: Abortable & { clock: Clock; acceptLoss?: boolean | undefined },
): Promise<{ peerId: PeerId }> {
  const { members } = components
  const peer = admittedNamed(components, machines.names, given)
  await waitUntilProbed({ components, host }, peer, { clock, signal })

  const member = members.member(peer)
  if (peer === members.self)
    throw new NodeError(
      'REQUEST_INVALID',
      `a peer cannot forget itself: run '${commands.leave()}' to leave the cluster`,
    )
  if (member?.state === 'joined' && member.liveness === 'alive')
    throw new NodeError(
      'REQUEST_INVALID',
      `${member.peer} is online: run '${commands.leave()}' there, so that it first moves its copies to other machines`,
    )

  if (acceptLoss !== true) await requireMayBeForgotten({ ledger: components.ledger, folders }, peer, { signal })
  await abortable(members.forget(peer), signal)

  return { peerId: peer }
}

/** Replaces the secret and forgets the excluded machines. Throws CONFIG_INVALID in an open network, REQUEST_INVALID. */
export async function rotateSecret(
  { rotations, components, host, machines, folders, log }: Online,
  exclude: readonly string[],
  { clock, signal }: Abortable & { clock: Clock },
): Promise<Rotated> {
  if (!rotations) throw new NodeError('CONFIG_INVALID', 'an open network has no secret that could be replaced')

  // `formation.require` throws while this machine has yet to meet some members, who would not get the new secret. With
  // roles they do get it, because the ledger names them.
  if (!components.ledger.hasRoles) components.records.formation.require()

  const excluded = exclude.map((given) => excludable(components, machines.names, given))
  if (excluded.length === 0)
    requireSafeForOldReleases(components.members.olderPeers(), host.secrets()?.previous ?? [], clock.nowMs())

  // Forget the excluded machines before the new secret cuts them off. They can then still learn of their removal, and
  // the others do not treat them as members that merely missed the new secret.
  const { members, ledger } = components
  for (const peer of excluded) {
    if (members.member(peer) || ledger.standingOf(peer)) await members.forget(peer)
  }

  const rotated = await rotations.rotate({ exclude: excluded }, { signal })
  if (excluded.length === 0) return rotated

  // In a cluster without roles, this step ends the excluded machines' access to private folders. Only log a failure,
  // because the background worker tries again.
  await folders?.private.step().catch(logged(log, 'end the access of excluded machines', signal))
  return { ...rotated, ...affectedBy(components, excluded) }
}

// Refuses a second rotation while an earlier secret is still valid and two or more members run the first release of
// potluck (December 2026). Those members would reject each other until the earlier secret expires.
function requireSafeForOldReleases(older: PeerId[], previous: readonly { untilMs: number }[], nowMs: number): void {
  const endMs = Math.max(...previous.map(({ untilMs }) => untilMs))
  if (older.length < 2 || endMs <= nowMs) return

  throw new NodeError(
    'REQUEST_INVALID',
    `${older.join(' and ')} run an older potluck and could not connect to each other if the secret were replaced again now: update them first, or wait until ${new Date(endMs).toISOString().slice(0, 16)}Z`,
  )
}

/** Finds a machine to exclude: a member, or a former member, which still has the secret. Throws REQUEST_INVALID. */
function excludable(components: Components, names: MachineNames, given: string): PeerId {
  const { members, ledger } = components

  // A current member takes precedence over a former one of the same name.
  const isNameOfMember = members.members().some(({ peer }) => names.get(peer) === given)
  if (!isNameOfMember) {
    // `given` may be the ID of a machine whose name is unknown, so it is a candidate itself.
    const candidates = [given as PeerId, ...names.keys()]
    const isFormerMember = (peer: PeerId) => members.isForgotten(peer) || ledger.standingOf(peer) === 'left'
    const matches = (peer: PeerId) => peer === given || names.get(peer) === given

    const formerMember = candidates.find((peer) => isFormerMember(peer) && matches(peer))
    if (formerMember !== undefined) return formerMember
  }

  return admittedNamed(components, names, given)
}

/** Like `memberNamed`, but a PeerId also finds a machine that is admitted and has never connected. */
export function admittedNamed({ members, ledger }: Components, names: MachineNames, given: string): PeerId {
  const [peer, ...others] = ledger.admitted().filter((admitted) => isIdSuffix(given, admitted))
  const isOnlyMatch = peer !== undefined && others.length === 0
  if (isOnlyMatch && !members.member(peer)) return peer

  return memberNamed(members, names, given).peer
}

function isIdSuffix(given: string, peer: PeerId): boolean {
  return given.length >= idSuffixMin && peer.endsWith(given)
}

/** Finds a member by PeerId, PeerId suffix or name. Throws REF_NOT_FOUND, or REQUEST_INVALID if several match. */
export function memberNamed(members: Components['members'], names: MachineNames, given: string): Member {
  const matches = membersMatching(members.members(), names, given)
  if (matches.length === 1) return matches[0]!

  if (matches.length > 1) {
    const peers = matches.map(({ peer }) => peer).join(' and ')
    throw new NodeError(
      'REQUEST_INVALID',
      `${matches.length} machines are called '${given}': use one of their IDs, ${peers}`,
    )
  }

  // Mention a member without a known name: it may be the one meant, since names arrive a little after joining.
  const unnamed = members.members().find(({ peer, state }) => state !== 'left' && !names.has(peer))
  const caveat = unnamed ? `, unless it is ${unnamed.peer}, whose name is not known here` : ''
  throw new NodeError('REF_NOT_FOUND', `'${given}' is not a member${caveat}; '${commands.members()}' shows all of them`)
}

/** The members that match exactly or, failing that, those with a similar name. */
function membersMatching(members: readonly Member[], names: MachineNames, given: string): Member[] {
  const exact = members.filter(({ peer }) => peer === given || isIdSuffix(given, peer) || names.get(peer) === given)

  // The exact name of a former member must not select a current one with a similar name.
  const isKnownName = [...names.values()].includes(given)
  if (exact.length > 0 || isKnownName) return exact

  return members.filter(({ peer }) => names.has(peer) && isSameMachineName(names.get(peer)!, given))
}

/**
 * Checks whether this peer may follow an invite with these addresses.
 * - Returns true if one belongs to a known member. The invite is then from this cluster, and only renews the secret.
 * - Returns false if the invite is from another cluster, and this peer is free to join it.
 * - Throws IN_CLUSTER if other members rely on this peer's copies, so that it must leave first.
 */
export function isRenewal({ members }: Components, addresses: readonly string[]): boolean {
  const others = members.members().filter(({ peer, state }) => peer !== members.self && state !== 'left')
  const isInviter = ({ peer }: Member): boolean => addresses.some((address) => address.endsWith(`/p2p/${peer}`))

  if (others.some(isInviter)) return true
  if (members.standing !== 'member' || others.length === 0) return false

  const noun = others.length === 1 ? 'member' : 'members'
  throw new NodeError(
    'IN_CLUSTER',
    `this peer is in a cluster with ${others.length} other ${noun}: run '${commands.leave()}' first, or use another --home`,
  )
}

/** True for a machine that was invited, and has not reached any other yet, or fewer than it expects. */
export function hasMetNobody({ members, records }: Pick<Components, 'members' | 'records'>): boolean {
  if (records.formation.isWaiting) return true

  return members.members().length < 2 && records.status().hasMetNobody
}

// Wires the components of a cluster: the members, the ledger and the replicated records. It takes ports and opens no
// file or socket, so that production and simulation are wired alike.

import { sleep } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { Scope } from '../../base/scope.ts'
import { runWorkers, type WorkerLoop } from '../../base/worker.ts'
import { pinFacts } from '../../content/pins/summary.ts'
import { openRecords, type Records } from '../../content/records/records.ts'
import { type Rules, realRules } from '../../content/records/rules.ts'
import type { Permits } from '../../content/records/types.ts'
import { CoreError } from '../../core/block.ts'
import { openCalls } from '../../core/calls/calls.ts'
import { membersOnly, restricted } from '../../core/members-only.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Admission, AnswerCall, Calls, Network, Table } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { type Members, type MembersDeps, type MembersOptions, openMembers } from '../../network/members/members.ts'
import { Ledger, type LedgerLinks } from '../../network/rights/ledger.ts'
import { permitsReadable } from '../../network/rights/permits.ts'
import { LedgerSync, ledgerProtocol } from '../../network/rights/sync.ts'
import { watchZones } from '../home/zone-warnings.ts'
import { type Circle, openCircles } from './circles.ts'
import { nodeLimits, nodeTimes } from './limits.ts'

export interface ClusterPorts extends Omit<MembersDeps, 'table' | 'openCalls' | 'admissions'> {
  tables: { members: Table; records: Table }
  /** Replaces rules of the records. Only used to inject bugs that the tests must detect. */
  rules?: (real: Rules) => Rules
}

export interface ClusterOptions extends MembersOptions {
  /** Copies of each record. */
  copies: number
  /** True if this peer joined an existing cluster. */
  isInvited: boolean
  /** How many members this peer must meet before it takes quorum operations, itself included. */
  expected?: number
  rowsInMemory?: number | undefined
}

export interface ClusterComponents extends AsyncDisposable {
  /** All members, including storage machines. */
  readonly members: Members
  readonly ledger: Ledger
  /** The members that store readable records and pins, and the members that store encrypted ones. */
  readonly circles: Record<'readable' | 'vault', Circle>
  readonly records: Records
  readonly loops: readonly WorkerLoop[]
  /** Registers a request protocol that only members may use. */
  readonly openCalls: ReturnType<typeof callsOf>
}

/** Opens the members and the records, and starts their background work. */
export async function openCluster(ports: ClusterPorts, options: ClusterOptions): Promise<ClusterComponents> {
  await using scope = new Scope()
  const { copies, isInvited, expected, rowsInMemory } = options
  const opened = scope.use(await openMembership(ports, options))
  const { members, ledger, circles } = opened
  const rules = ports.rules?.(realRules) ?? realRules
  const { membership } = circles.readable
  const openCalls = callsAmong(ports, circles.readable)
  const deps = {
    ...ports,
    rules,
    facts: pinFacts,
    membership,
    permits: (write: Parameters<Permits>[0]) => permitsReadable(ledger, write),
    table: ports.tables.records,
    clusterTable: ports.tables.members,
    openCalls,
  }
  const records = scope.use(await openRecords(deps, { copies, isInvited, expected, rowsInMemory }))
  const loops = [...opened.loops, ...runWorkers(scope, ports, records.workers)]
  const closing = scope.move()
  return { members, ledger, circles, records, loops, openCalls, [Symbol.asyncDispose]: () => closing.close() }
}

/** Opens only the members and their rights, without the records. */
export async function openMembership(
  ports: Omit<ClusterPorts, 'rules'>,
  { zone, capacity, presence }: MembersOptions,
): Promise<Pick<ClusterComponents, 'members' | 'ledger' | 'circles' | 'loops'> & AsyncDisposable> {
  await using scope = new Scope()
  const { network, tables } = ports
  const ledger = new Ledger({ ...ports, table: tables.members })
  const admission: Admission = {
    proof: (to) => ports.admission.proof(to),
    // With roles, a peer needs only a role in the ledger, since Noise has verified its identity and the network key.
    // The proof is still checked first, because the keyring records the result.
    proves: (peer, proof) =>
      (ports.admission.proves(peer, proof) || ledger.hasRoles) && ledger.roleOf(peer) !== undefined,
  }
  // Record writes do not count as activity here, so they do not make the probes of members more frequent. They need
  // not, since a failed request starts a probe.
  const activity = ports.activities?.members
  const deps = { ...ports, activity, admission, admissions: ledger, table: tables.members, openCalls: callsOf(ports) }
  let calls: Calls | undefined
  let members: Members | undefined
  const onOutdated = (): void => circles.vault.refresh()
  const membership = {
    proven: (peer: PeerId) => members?.proven(peer) === true,
    member: (peer: PeerId) => members?.member(peer),
  }
  const sync = new LedgerSync({ ...ports, ledger, membership, calls: () => calls!, onOutdated })
  // Register the ledger protocol before opening the members: others assume that an authenticated member without this
  // protocol runs an older release.
  if (admission.proof())
    calls = scope.use(
      await deps.openCalls({ protocol: ledgerProtocol, answer: (bytes, from) => sync.answer(bytes, from) }),
    )
  members = scope.use(await openMembers(deps, { zone, capacity, presence }))
  const circles = scope.use(openCircles({ members, ledger, sync, log: ports.log }))
  ledger.links = linksOf(members, sync)
  scope.defer(network.onPeer(({ peer }) => sync.reset(peer)))
  scope.defer(ledger.onChange(() => sync.wake()))
  scope.defer(members.onChange(() => ledger.isEmpty || sync.wake()))
  const note = (): void => ports.activities?.members.note()
  scope.defer(members.onChange(note))
  scope.defer(watchZones(members, ports.log))
  scope.defer(ledger.onChange(note))
  scope.defer(network.onPeer(({ peer }) => members.member(peer) && note()))

  // Under overload, replication and upkeep leave the processor to the workers that keep the cluster together.
  const { cluster, store } = ports.activities ?? {}
  for (const part of [cluster, store]) if (part) part.restMs = () => members.restMs

  const loops = runWorkers(scope, deps, [...members.workers, ...(calls ? [sync] : [])])
  const closing = scope.move()
  return { members, ledger, circles, loops, [Symbol.asyncDispose]: () => closing.close() }
}

function linksOf(members: Members, sync: LedgerSync): LedgerLinks {
  const peersIn = (hasLeft: boolean): PeerId[] =>
    members.members().flatMap(({ peer, state }) => ((state === 'left') === hasLeft ? [peer] : []))
  return {
    roster: () => ({ present: peersIn(false), former: [...peersIn(true), ...members.formerPeers()] }),
    syncWith: (peer, options) => sync.syncWith(peer, options),
    push: () => sync.push(),
  }
}

/** Opens the calls of a protocol that only the members of a circle speak. */
export function callsAmong(
  ports: Pick<ClusterPorts, 'network' | 'admission' | 'clock' | 'log'>,
  { membership, includes, noteUnanswered, load }: Circle,
): ReturnType<typeof callsOf> {
  const network = membersOnly(restricted(ports.network, includes), { ...ports, membership })
  const openStream: Network['open'] = async (peer, protocols, options) => {
    // Without the addresses of its claim, the first call to a new member would search the DHT for it.
    const target = typeof peer === 'string' ? { peer, addresses: membership.member(peer)?.addresses ?? [] } : peer

    // Leave the dialing to the membership, which backs off.
    while (load.isBehindOnConnections && !membership.proven(target.peer))
      await sleep(ports.clock, nodeTimes.connectedPollMs, options?.signal)

    return await network.open(target, protocols, options)
  }
  const open = callsOf({ ...ports, network: { ...network, open: openStream } })
  return async ({ protocol, answer }) => {
    // Check on every call, because a stream stays open across a change of roles.
    const requireIncluded = (peer: PeerId): void => {
      if (!includes(peer)) throw new CoreError('NOT_ADMITTED', `the role of ${peer} does not allow this protocol`)
    }
    const checked: AnswerCall = async (request, from, options) => {
      requireIncluded(from)
      return await answer(request, from, options)
    }
    const calls = await open({ protocol, answer: checked })
    return {
      call: async (peer, request, options) => {
        requireIncluded(peer)
        const timeoutMs = (options?.timeoutMs ?? times.callMs) + nodeLimits.lagsPerCall * load.overloadMs
        try {
          return await calls.call(peer, request, { ...options, timeoutMs })
        } catch (error) {
          if (codeOf(error) !== 'CALL_REFUSED') noteUnanswered(peer)
          throw error
        }
      },
      [Symbol.asyncDispose]: () => calls[Symbol.asyncDispose](),
    }
  }
}

/** Opens the calls of a protocol over the network. */
function callsOf({ network, clock, log }: Pick<ClusterPorts, 'network' | 'clock' | 'log'>) {
  return (options: { protocol: string; answer: AnswerCall }) => openCalls({ network, clock, log }, options)
}

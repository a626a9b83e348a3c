// A simulated peer with the real membership and records, wired as in production over simulated ports. This adapter
// translates client requests into calls of the records, and exposes the state that the checkers inspect.

import { sleep } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { Scope } from '../../../base/scope.ts'
import { runWorkers } from '../../../base/worker.ts'
import { ringOf } from '../../../content/placement/ring.ts'
import type { PutOptions } from '../../../content/records/types.ts'
import { requireConclusive } from '../../../core/inconclusive.ts'
import { partitionOf } from '../../../core/keyspace.ts'
import type { PeerId } from '../../../core/peer.ts'
import { type ClusterComponents, openCluster, openMembership } from '../../../peer/node/cluster.ts'
import { expectedByInvite } from '../../../peer/node/expected-members.ts'
import type { StoredSecrets } from '../../../peer/node/stored-secrets.ts'
import type { MachinePorts } from '../cluster.ts'
import { mayFailUnderFaults } from '../expected-failure.ts'
import type { MemberProgram } from '../traffic.ts'
import { admissionWithBug, type RecordBug, rulesWithBug } from './injected-bugs.ts'
import type { ClientWrite, Inspected, Program, Shown, Written } from './program.ts'

export interface PeerOptions {
  copies: number
  bug?: RecordBug | undefined
}

/** The maximum number of inviters that a peer dials. */
const invitersMax = 3
/** The pause between attempts to dial the inviters. */
const meetEveryMs = 2_000
/** How often a leaving peer checks whether it has handed off all its records. */
const drainPollMs = 500

/** Errors after which a write has not happened and never will. */
const refusals = new Set([
  'KEY_INVALID',
  'LEVEL_INVALID',
  'NOT_MEMBER',
  'TOO_MANY_SIBLINGS',
  'VALUE_TOO_LARGE',
  'VERSION_INVALID',
  'VERSION_MISMATCH',
])

type Rotations = Awaited<ReturnType<StoredSecrets['openRotations']>>
type LocalRecord = ReturnType<ClusterComponents['records']['local']> extends Iterable<infer One> ? One : never

/** Starts the membership protocol and the records, wired as in production. */
export async function startPeer(ports: MachinePorts, options: PeerOptions): Promise<Program> {
  const { zone, capacity } = ports
  const rules = rulesWithBug(options.bug)
  const admission = admissionWithBug(options.bug, ports.admission)
  const isInvited = ports.invitedBy.length > 0
  const settings = { zone, capacity, copies: options.copies, isInvited, expected: isInvited ? expectedByInvite : 0 }

  await using scope = new Scope()
  const components = scope.use(
    await openCluster({ ...clusterPorts(ports), admission, ...(rules && { rules }) }, settings),
  )
  const rotations = ports.secrets && (await startRotations(scope, ports, ports.secrets, components))
  scope.defer(meetInviters(ports))
  return new RecordsProgram(components, ports, { ...options, rotations, opened: scope.move() })
}

async function startRotations(
  scope: Scope,
  ports: MachinePorts,
  secrets: StoredSecrets,
  { members }: ClusterComponents,
): Promise<Rotations> {
  const rotations = await secrets.openRotations({ ...ports, membership: members })
  scope.use(rotations)
  runWorkers(scope, ports, [rotations])
  return rotations
}

/** Starts only the membership protocol, without records. */
export async function startMember(ports: MachinePorts): Promise<MemberProgram> {
  const components = await openMembership(clusterPorts(ports), ports)
  const stopMeeting = meetInviters(ports)

  return {
    epoch: () => components.members.view().epoch,
    newsLeft: () => components.members.pendingUpdates,
    notAlive() {
      const doubtedMembers = components.members.members().filter(({ liveness }) => liveness !== 'alive')
      return doubtedMembers.map(({ peer }) => peer)
    },
    livenessOf: (peer) => components.members.member(peer)?.liveness,
    async [Symbol.asyncDispose]() {
      stopMeeting()
      await components[Symbol.asyncDispose]()
    },
  }
}

function clusterPorts(ports: MachinePorts) {
  return { ...ports, tables: { members: ports.table('members'), records: ports.table('records') } }
}

/** Dials the inviters whenever this peer has no connection, as the real host does with its bootstrap addresses. */
export function meetInviters({ network, clock, invitedBy }: MachinePorts): () => void {
  let isStopped = false
  const meet = async () => {
    if (network.connected().length === 0) {
      for (const address of invitedBy.slice(0, invitersMax)) await network.connect(address).catch(mayFailUnderFaults)
    }
    if (!isStopped) clock.timer(meetEveryMs, () => void meet())
  }

  void meet()
  return () => {
    isStopped = true
  }
}

class RecordsProgram implements Program {
  readonly #components: ClusterComponents
  readonly #ports: MachinePorts
  readonly #rotations: Rotations | undefined
  readonly #bug: RecordBug | undefined
  #copies: number
  readonly #scope: Scope

  constructor(
    components: ClusterComponents,
    ports: MachinePorts,
    { rotations, copies, bug, opened }: PeerOptions & { rotations: Rotations | undefined; opened: Scope },
  ) {
    this.#bug = bug
    this.#rotations = rotations
    this.#copies = copies
    this.#scope = opened
    this.#components = components
    this.#ports = ports
  }

  async get(key: string, { strict, quorum }: { strict: boolean; quorum?: boolean }): Promise<Shown> {
    const options = strict || quorum ? { strict, r: 'quorum' as const } : {}
    const found = requireConclusive(await this.#components.records.get(key, options))
    if (strict && found.stale) throw new StaleRead()
    return { values: valuesOf(found.siblings), context: found.context }
  }

  async write(key: string, { value, context, strict, isConditional, isQuorum }: ClientWrite): Promise<Written> {
    const { records } = this.#components
    const seen = (context as string | undefined) ?? 'none'
    const options: PutOptions = { ...precedenceOf(seen, { isConditional }), ...(strict && { strict }) }
    if (isQuorum) options.w = 'quorum'

    const skipsRead = this.#bug === 'local-context' && isQuorum && records.isOwner(key)
    if (skipsRead) options.context = records.peek(key).context

    const written =
      value === undefined
        ? await records.remove(key, options)
        : await records.put(key, new TextEncoder().encode(value), options)

    const acknowledgedBy = [...written.from.owners, ...written.from.standIns].map((peer) => this.#ports.nameOf(peer))
    return { acknowledgedBy, left: valuesOf(written.siblings), hadStandIns: written.standIns !== undefined }
  }

  async list(): Promise<string[]> {
    return requireConclusive(await this.#components.records.list('')).entries.map(({ key }) => key)
  }

  watch(listen: (key: string, values: string[]) => void): () => void {
    return this.#components.records.watch('', ({ key, siblings }) => listen(key, valuesOf(siblings)))
  }

  isRefusal(error: unknown): boolean {
    return refusals.has(codeOf(error) ?? '')
  }

  async leave(): Promise<void> {
    const { members, records } = this.#components
    await members.beginLeave()
    while (!records.drained()) await sleep(this.#ports.clock, drainPollMs)
    await members.finishLeave()
  }

  async forget(peer: PeerId): Promise<void> {
    await this.#components.members.forget(peer)
  }

  async rotate(): Promise<void> {
    await this.#rotations?.rotate({ exclude: [] })
  }

  move(to: { zone: string; capacity: number }): Promise<void> {
    return this.#components.members.move(to)
  }

  setCopies(copies: number): void {
    this.#copies = copies
    this.#components.records.change({ copies })
  }

  setPolicy(prefix: string, isStrict: boolean): Promise<unknown> {
    return this.#components.records.setPolicy(prefix, isStrict)
  }

  async recover(): Promise<boolean> {
    return (await this.#components.records.recover({ acceptLoss: true })).recovered
  }

  inspect(): Inspected {
    const { records, members } = this.#components
    let recordsByKey: Map<string, LocalRecord> | undefined
    return {
      held: (key) => {
        recordsByKey ??= new Map([...records.local()].map((record) => [record.key, record]))
        const siblings = recordsByKey.get(key)?.siblings
        if (!siblings) return undefined
        return { values: valuesOf(siblings), removed: siblings.some(({ value }) => value === undefined) }
      },
      owns: (key) => ringOf(members.view()).owners(partitionOf(key), this.#copies).includes(members.self),
      hints: records.pendingHints(),
      epoch: members.view().epoch,
      secret: this.#ports.secrets?.live.current.keys.keyId,
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#scope.close()
  }
}

/** A read that could not ask enough owners. */
class StaleRead extends Error {
  readonly code = 'STALE'
}

/** The options that say which version a write replaces. */
function precedenceOf(seen: string, { isConditional }: Pick<ClientWrite, 'isConditional'>) {
  if (isConditional) return { ifVersion: seen }
  return seen === 'unread' ? {} : { context: seen }
}

function valuesOf(siblings: readonly { value: Uint8Array | undefined }[]): string[] {
  return siblings.flatMap(({ value }) => (value ? [new TextDecoder().decode(value)] : []))
}

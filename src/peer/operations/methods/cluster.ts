// A peer's methods that list the machines of its cluster, and that change who belongs to it.
import type { InviteOptions, Left, MemberInfo, PeerConnection } from '../../../api/cluster.ts'
import type { Peer } from '../../../api/operations.ts'
import type { Abortable } from '../../../base/abort.ts'
import { logged } from '../../../base/failures.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { PendingReleases } from '../../ground/pins/replace/handover.ts'
import { giveRole } from '../../node/access/give-role.ts'
import { learnMachines } from '../../node/catch-up.ts'
import { memberInfos } from '../../node/member-infos.ts'
import type { ForgetOptions } from '../../node/member-removal.ts'
import { registerKeys } from '../../node/objects.ts'
import type { PeerParts } from '../assembly/parts.ts'
import { forget } from '../forgetting.ts'
import { invitation } from '../invited.ts'
import { leave } from '../leaving.ts'
import { inviteFriend, previewFriend } from '../setup/friend.ts'
import { connectionsOf } from '../status.ts'

type Deps = Pick<
  PeerParts,
  'ports' | 'state' | 'operations' | 'lifecycle' | 'monitor' | 'mounts' | 'keys' | 'uploads' | 'publicNames'
> &
  PendingReleases
type LeaveOptions = NonNullable<Parameters<Peer['leave']>[0]>

export interface ClusterMethods
  extends Pick<
    Peer,
    | 'machines'
    | 'connect'
    | 'invite'
    | 'friendPreview'
    | 'join'
    | 'joinPreview'
    | 'role'
    | 'rotate'
    | 'leave'
    | 'forget'
    | 'recover'
  > {
  peers(options?: Abortable): AsyncGenerator<PeerConnection>
  members(options?: Abortable): AsyncGenerator<MemberInfo>
}

/**
 * A friend's invite is composed of other operations. It calls them on `peer`, so that they check this machine's role.
 */
export function clusterMethods(deps: Deps, peer: () => Peer): ClusterMethods {
  const { ports, state, operations, lifecycle, mounts } = deps
  const { config, needOnline, needMember } = state

  return {
    peers: (options = {}) => listConnections(deps, options),
    members: (options = {}) => listMembers(deps, options),
    machines: async () => Object.fromEntries(needOnline().machines.names),
    connect: (address, options = {}) => connect(deps, address, options),

    invite: (options = {}) =>
      operations.run(options, (signal) => {
        if (isForFriend(options)) return inviteFriend(peer(), { ...options, signal })
        return invitation(needOnline(), { ...options, signal }, ports.clock)
      }),
    friendPreview: (options = {}) => operations.run(options, (signal) => previewFriend(peer(), { signal })),

    join: (line, options = {}) =>
      operations.run(options, (signal) => {
        mounts.requireNone()
        return lifecycle.join(line, { signal })
      }),
    joinPreview: ({ line } = {}) => lifecycle.preview(line),

    role: (machine, role, options = {}) =>
      runWithNames(deps, [machine], options, async (signal) => {
        const asked = { machine, role, copies: config().copies }
        const changed = await giveRole(needOnline(), asked, { clock: ports.clock, signal })

        await deps.publicNames.shareKeys({ signal }).catch(logged(ports.log, 'give IPNS keys to the admins', signal))
        return changed
      }),
    rotate: ({ exclude = [], ...options } = {}) =>
      runWithNames(deps, exclude, options, (signal) => lifecycle.rotate(exclude, { signal })),

    leave: (options = {}) => leaveCluster(deps, options),
    forget: (machine, options = {}) => forgetMachine(deps, peer(), machine, options),

    recover: (options = {}) =>
      operations.run(options, (signal) => {
        const votedKeys = (): Promise<string[]> => registerKeys(needOnline(), { signal })
        return needMember().records.recover({ ...options, votedKeys, signal })
      }),
  }
}

async function* listConnections({ state, operations }: Deps, options: Abortable): AsyncGenerator<PeerConnection> {
  const online = state.needOnline()
  yield* operations.stream(options, () => connectionsOf(online))
}

async function* listMembers(
  { ports, state, operations, monitor }: Deps,
  options: Abortable,
): AsyncGenerator<MemberInfo> {
  const components = state.needMember()
  const { names } = state.needOnline().machines

  yield* operations.stream(options, async function* (signal) {
    yield* await memberInfos(components, names, { clock: ports.clock, signal, lastSeen: monitor.lastSeen() })
  })
}

function connect({ state, operations }: Deps, address: string, options: Abortable): Promise<{ peerId: PeerId }> {
  const { host, knownHubs } = state.needOnline()

  return operations.run(options, async (signal) => {
    const peerId = await host.network.connect(address, { signal })
    await knownHubs.note(peerId, address)
    return { peerId }
  })
}

function isForFriend({ friend, convert, rendezvous }: InviteOptions): boolean {
  return (friend ?? convert ?? rendezvous) !== undefined
}

function leaveCluster(deps: Deps, options: LeaveOptions): Promise<Left> {
  const { ports, operations, lifecycle, mounts, keys, uploads, replacements, namedPins } = deps

  return operations.run(options, async (signal) => {
    mounts.requireNone()
    await deps.publicNames.shareKeys({ signal })

    const leaving = { clock: ports.clock, mounts: () => mounts, lifecycle, keys, uploads, replacements, namedPins }
    return await leave(leaving, { ...options, signal })
  })
}

/** Forgets a hub or a member. Only the latter requires this machine to be a member. */
function forgetMachine(deps: Deps, peer: Peer, machine: string, options: ForgetOptions): ReturnType<Peer['forget']> {
  const { ports, state, lifecycle } = deps

  const forgottenHub = lifecycle.forgetHub(machine)
  if (forgottenHub) return forgottenHub.then((hub) => ({ ...hub, unconfirmed: [] }))

  // This throws NO_MEMBER before the operation begins.
  state.needMember()
  return runWithNames(deps, [machine], options, (signal) =>
    forget({ online: state.needOnline(), peer, clock: ports.clock }, machine, { ...options, signal }),
  )
}

/** Runs an operation that looks up machines by name, after asking the members for any name that is unknown here. */
function runWithNames<T>(
  { ports, state, operations }: Deps,
  machines: readonly string[],
  options: Abortable,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return operations.run(options, async (signal) => {
    await learnMachines(state.needOnline(), machines, { clock: ports.clock, signal })
    return await work(signal)
  })
}

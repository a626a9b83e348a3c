// The `doctor` check of the rendezvous, an optional network through which machines connect without an open port. It
// says whether that works, and if not, why. While the rendezvous is off, the check reports something only if an
// unconnected member uses it. These are pure functions.
import * as commands from '../../../advice/commands.ts'
import type { CheckResult } from '../../../api/peer.ts'
import type { PeerId } from '../../../core/peer.ts'
import { isRendezvous, nodesIn } from '../../../core/rendezvous.ts'
import { isAddress } from '../../../network/p2p/addresses.ts'
import { rendezvousLimits } from '../../../network/p2p/rendezvous/limits.ts'
import type { RendezvousStatus } from '../../../network/p2p/rendezvous/transport.ts'
import { worksElsewhere } from '../../../network/p2p/secrets/invite-addresses.ts'
import { failedCheck, passedCheck } from '../../ground/check-results.ts'

export interface RendezvousFacts {
  status: RendezvousStatus
  setting: string
  /** This machine's own addresses. */
  addresses: readonly string[]
  /** Whether any peer is connected. */
  hasConnections: boolean
  /** This machine is expected to reach nobody, like a laptop that travels. */
  isOffline: boolean
  /** The members without a connection to this machine. */
  unconnected: readonly {
    peer: PeerId
    name: string
    addresses: readonly string[]
    /**
     * True if other members reach this member, or if it is in another zone. It is then not merely a laptop asleep in
     * this house.
     */
    isElsewhere: boolean
  }[]
}

const check = 'rendezvous'
const openPortAdvice = `forward to one member the TCP port that it listens on (4101 by default) and run '${commands.configAnnounce()}' there, or add a hub`

export function rendezvousCheck(facts: RendezvousFacts): CheckResult | undefined {
  const { status, setting } = facts
  if (status.state === 'unavailable')
    return failedCheck(check, status.why, `${openPortAdvice}; then '${commands.configRendezvous('off')}'`)
  if (status.state === 'starting') return passedCheck(check, 'the rendezvous is starting')

  if (status.state === 'blocked') {
    const cause = facts.hasConnections ? 'this network blocks UDP' : 'this machine is offline or its network blocks UDP'
    const blocked = failedCheck(
      check,
      `no node of the rendezvous answers: ${cause}, or the bootstrap nodes (${setting}) are down`,
      `allow outgoing UDP, or ${openPortAdvice}`,
    )
    return { ...blocked, ok: facts.isOffline }
  }

  return status.state === 'ready' ? whileReady(facts, status) : whileOff(facts)
}

function whileReady(facts: RendezvousFacts, status: Extract<RendezvousStatus, { state: 'ready' }>): CheckResult {
  const { setting, unconnected } = facts

  // `uncrossable` lists the peers that repeatedly could not be reached through the NATs.
  const stuckNames = unconnected.filter(({ peer }) => status.uncrossable.includes(peer)).map(({ name }) => name)
  const isStuckAtJoin = status.uncrossable.length > 0 && !facts.hasConnections
  if (stuckNames.length > 0 || isStuckAtJoin)
    return failedCheck(
      check,
      `this machine and ${stuckNames.join(', ') || 'the one that invited it'} both seem to be behind symmetric NATs, which the rendezvous cannot cross`,
      openPortAdvice,
    )

  if (status.lacksNodes)
    return failedCheck(
      check,
      `fewer than ${rendezvousLimits.nodesMin} nodes of the rendezvous answer, which is too few to cross a NAT`,
      'start more nodes in the DHT that is used as the rendezvous',
    )

  const withoutAddress = unconnected.filter(
    ({ addresses, isElsewhere }) => isElsewhere && !addresses.filter(isAddress).some(worksElsewhere),
  )
  if (withoutAddress.length > 0) {
    const names = withoutAddress.map(({ name }) => name).join(', ')
    const ownAddress = facts.addresses.find(isRendezvous) ?? 'ADDRESS'
    return failedCheck(
      check,
      `this machine is not connected to ${names}, and knows no address for reaching them from another network`,
      `run '${commands.configRendezvous(setting)}' on each of those machines, followed by '${commands.connect(ownAddress)}'`,
    )
  }

  const limit = status.isSymmetric
    ? '; it is behind a symmetric NAT, so it cannot reach members that are also behind a symmetric NAT'
    : ''
  return passedCheck(check, `this machine can be found through the rendezvous (${setting})${limit}`)
}

function whileOff({ setting, unconnected }: RendezvousFacts): CheckResult | undefined {
  if (setting !== 'off') return passedCheck(check, 'the rendezvous is not used in the open network')

  const rendezvousUsers = unconnected.filter(
    ({ addresses, isElsewhere }) => isElsewhere && nodesIn(addresses) !== undefined,
  )
  const [first] = rendezvousUsers
  if (!first) return undefined

  return failedCheck(
    check,
    `this machine is not connected to ${rendezvousUsers.map(({ name }) => name).join(', ')}; the rendezvous is on there, but off on this machine`,
    `turn it on with '${commands.configRendezvous(nodesIn(first.addresses)!)}'; '${commands.configRendezvous()}' says what third parties learn`,
  )
}

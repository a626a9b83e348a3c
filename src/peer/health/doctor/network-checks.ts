// The network checks of `potluck doctor`: reachability, bootstrap peers and hubs. Pure.

import * as commands from '../../../advice/commands.ts'
import { option } from '../../../advice/option.ts'
import type { CheckResult } from '../../../api/peer.ts'
import type { Trouble } from '../../../core/member.ts'
import type { Reach } from '../../../network/p2p/reach/verdict.ts'
import type { HubState } from '../../../network/routing/hub-index.ts'
import { failedCheck, passedCheck } from '../../ground/check-results.ts'
import { publicBootstrapAddresses, publicBootstrapHint } from '../../home/bootstrap.ts'
import type { Problem } from '../problems/problem.ts'
import type { SafetyFacts } from '../safety.ts'

export interface NetworkFacts extends SafetyFacts {
  reach: Reach
  /** Whether this peer is in the open network. */
  isOpen?: boolean
  connections: number
  /** Bootstrap addresses that do not answer. */
  unreached: readonly string[]
  /** The bootstrap addresses that answer, but accept no connection. */
  refusing?: readonly string[]
  /** The hubs that this peer queries. */
  hubs: readonly HubState[]
}

export function networkChecks(online: NetworkFacts, problems: readonly Problem[]): CheckResult[] {
  const isRefused = Boolean(online.refusing?.length)
  const checks = [reachCheck(online)]

  // On a non-member, a refused secret is already listed as an `excluded` problem. Do not report it twice.
  const isMember = Boolean(online.replicas)
  const isRefusalListed = !isMember && isRefused && problems.some(({ finding }) => finding?.cause === 'excluded')
  if (!isRefusalListed) checks.push(online.isOpen ? openBootstrapCheck(online) : bootstrapCheck(online))
  checks.push(...online.hubs.map(hubCheck))

  // Network failures are expected on a laptop that is offline, and on a machine whose only peers are asleep.
  const isExpected = online.isOffline || (online.isAlone && online.areOnlySleepersAway)
  if (isExpected && !isRefused) return checks.map(({ check, message }) => passedCheck(check, message))

  return checks
}

export function reachCheck({ reach }: Pick<NetworkFacts, 'reach'>): CheckResult {
  // A peer without connections passes: it may be alone on purpose, or have just started.
  return reach.trouble
    ? failedCheck('reachability', reach.trouble.what, reach.trouble.mend)
    : passedCheck('reachability', reach.why)
}

/** Reports that a peer whose address came from the user or from a hub's invite accepts no connection. */
export function outdatedSecret([address]: readonly string[]): Trouble | undefined {
  if (address === undefined) return undefined
  return {
    what: `${address} answers, but does not accept this machine's connections`,
    mend: `check its load and its log; if one of the two machines missed a change of the cluster secret, run '${commands.invite()}' on a machine of the cluster ('${commands.inviteHub()}' for a hub, and with ${option('role')} for a machine that is not an admin), and '${commands.join('INVITE')}' on the machine that has the old secret`,
  }
}

export function bootstrapCheck({
  unreached,
  refusing = [],
  connections,
}: Pick<NetworkFacts, 'unreached' | 'refusing' | 'connections'>): CheckResult {
  const outdated = outdatedSecret(refusing)
  if (outdated) return failedCheck('bootstrap', outdated.what, outdated.mend)

  const [first, ...more] = unreached
  if (first === undefined) {
    const noun = connections === 1 ? 'peer' : 'peers'
    return passedCheck('bootstrap', `connected to ${connections} ${noun}`)
  }

  const subject = more.length > 0 ? `${first} and ${more.length} more do` : `${first} does`
  const mend =
    connections > 0
      ? `other peers are connected, so this is not urgent; if that machine is gone for good, remove its address from '${commands.configBootstrap()}'`
      : `check that the machine is on and reachable; if its address has changed, run '${commands.invite()}' there, with ${option('role')} if this machine is not an admin, and '${commands.join('INVITE')}' here`

  // The check passes if other peers are connected, but keeps its advice.
  return { ...failedCheck('bootstrap', `${subject} not answer`, mend), ok: connections > 0 }
}

/** The bootstrap check for the open network. It fails without connections, since the peer can then find nothing. */
function openBootstrapCheck({ unreached, connections }: Pick<NetworkFacts, 'unreached' | 'connections'>): CheckResult {
  // Do not list unreachable public bootstrap peers: the user cannot repair them, and one that answers is enough.
  const ownAddresses = unreached.filter((address) => !publicBootstrapAddresses.includes(address))
  if (connections > 0) return bootstrapCheck({ unreached: ownAddresses, connections })

  const alone = 'this peer is in the open network but is connected to no peers'
  if (ownAddresses.length < unreached.length)
    return failedCheck(
      'bootstrap',
      `${alone}: the public bootstrap peers do not answer`,
      'check that this machine can resolve DNS names and connect to TCP port 4001 on the internet',
    )

  if (ownAddresses.length === 0) return failedCheck('bootstrap', alone, publicBootstrapHint)
  return failedCheck(
    'bootstrap',
    `${alone}: ${ownAddresses[0]} does not answer`,
    `check that this address is right and its machine is on; or, ${publicBootstrapHint}`,
  )
}

function hubCheck({ isWell, sentence, from }: HubState): CheckResult {
  if (isWell) return passedCheck('hub', sentence)
  const mend = from === 'config' ? `; '${commands.configHubs()}' says which hubs are asked` : ''
  return failedCheck('hub', sentence, `searches continue without it${mend}`)
}

export function absentHubCheck(address: string, { isOffline, isOpen }: NetworkFacts): CheckResult {
  const message = `the hub ${address} is unreachable`
  if (isOffline) return passedCheck('hub', `${message} while this machine is offline`)

  const invite = isOpen ? '' : `, and has had a new invite since the last '${commands.rotateExclude()}'`
  const forget = `if it is gone for good, run '${commands.forget(address.split('/').at(-1)!)}'`
  return failedCheck('hub', message, `this machine dials the hub every minute; check that it runs${invite}; ${forget}`)
}

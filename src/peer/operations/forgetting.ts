// Forgets a lost member, and lists the secrets that it knew and that still open something. Whoever has the machine can
// go on using those, and only the user knows which programs depend on them.
import type { Forgotten } from '../../api/cluster.ts'
import type { Peer } from '../../api/operations.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { logged } from '../../base/failures.ts'
import type { PeerId } from '../../core/peer.ts'
import { wasOnlyStorage } from '../../network/rights/state.ts'
import { type ForgetOptions, forgetMember } from '../node/member-removal.ts'
import type { Online } from '../node/online.ts'

interface ForgettingDeps {
  online: Online
  peer: Pick<Peer, 'keys' | 'ipns'>
  clock: Clock
}

/** Throws as `forgetMember` does. */
export async function forget(deps: ForgettingDeps, machine: string, options: ForgetOptions): Promise<Forgotten> {
  const { online, clock } = deps
  const forgotten = await forgetMember(online, machine, { ...options, clock })

  // The machine is forgotten by now, so a failure to list must not look like a failure to forget.
  const { signal } = options
  const knew = await knownTo(deps, forgotten.peerId, { signal }).catch(
    logged(online.log, 'list what a forgotten machine knew', signal),
  )
  return { ...forgotten, ...(knew && { knew }) }
}

async function knownTo(
  { online, peer }: ForgettingDeps,
  machine: PeerId,
  { signal }: Abortable,
): Promise<NonNullable<Forgotten['knew']>> {
  const { ledger } = online.components
  const sinceEverMs = 0
  const wasAdmin = ledger.wasAdmin(machine, sinceEverMs)
  const readKeys = !wasOnlyStorage(ledger.state, machine)

  const [keys, ipnsKeys, invites = []] = await Promise.all([
    readKeys ? Array.fromAsync(peer.keys.list({ partial: true, signal })) : [],
    wasAdmin ? Array.fromAsync(peer.ipns.list({ partial: true, signal })) : [],
    online.access?.invitesKnownBy(machine, { signal }),
  ])

  // The keys that the machine made have ended with it.
  const lastingKeys = keys.filter(({ maker }) => maker !== machine)
  return { keys: lastingKeys.map(({ name }) => name), ipnsKeys: ipnsKeys.map(({ key }) => key), invites }
}

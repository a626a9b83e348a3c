// Serves the recovery of private folders at the door, the listener through which a machine without the cluster secret
// can reach this one. A recovery key restores one folder, and a recovery kit many. Each service is registered only once
// such a key or kit exists.

import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Channel } from '../../core/ports.ts'
import type { Envelopes } from '../../core/rights.ts'
import type { PrivateFolders } from '../../folders/private/private-folders.ts'
import { type RecoveryKey, seedOf } from '../../folders/private/recovery-key.ts'
import { serveKit, serveRecovery } from '../../folders/private/recovery-server.ts'
import { kitService, recoveryService } from '../../folders/private/recovery-stream.ts'
import type { DoorHandler } from '../../network/p2p/door/door.ts'
import { knock } from '../../network/p2p/door/knock.ts'
import { envelopesOf } from '../../network/p2p/envelopes.ts'
import type { Host } from '../../network/p2p/host.ts'
import { identityFromSeed, peerIdOf } from '../../network/p2p/identity.ts'
import type { Components } from './assemble.ts'

export function recoveryIdentityOf(key: RecoveryKey): PeerId {
  return peerIdOf(identityFromSeed(seedOf(key)))
}

/** `rescues` reads the setting `lock.rescue`. Returns a function that stops serving. */
export function offerRecovery(
  { door }: Pick<Host, 'door'>,
  components: Components,
  folders: PrivateFolders | undefined,
  rescues: () => boolean,
): () => void {
  const { ledger, formerLedgers } = components
  const ledgers = [ledger, ...formerLedgers]
  const services = [
    { name: recoveryService, serve: serveRecovery, isNeeded: () => ledgers.some(hasRecoveryKey) },
    { name: kitService, serve: serveKit, isNeeded: () => ledgers.some(({ state }) => state.kits.size > 0) },
  ]

  // The functions that unregister the services, by the service's name.
  const closers = new Map<string, () => void>()
  const registerNeeded = (): void => {
    for (const { name, serve, isNeeded } of services) {
      if (closers.has(name) || !isNeeded()) continue

      const handler = doorHandlerOf(serve, { components, folders, rescues })
      closers.set(name, door.handle(name, handler))
    }
  }

  registerNeeded()
  const stopListening = ledger.onChange(registerNeeded)

  return () => {
    stopListening()
    for (const close of closers.values()) close()
  }
}

interface HandlerDeps {
  components: Components
  folders: PrivateFolders | undefined
  rescues: () => boolean
}

/** Serves each visitor from the vault, with this machine's role and settings at the time of the visit. */
function doorHandlerOf(
  serve: typeof serveRecovery | typeof serveKit,
  { components, folders, rescues }: HandlerDeps,
): DoorHandler {
  const { ledger, formerLedgers, openVault, records } = components

  return async (channel, accept) => {
    const vault = await openVault()
    const deps = {
      ...vault,
      ledger,
      formerLedgers,
      folders,
      votes: records.votes,
      isMember: isAdmitted(components),
      isLettingGo: isGivingUpStorage(components),
      rescues: rescues(),
    }

    return serve(deps, channel, accept)
  }
}

function hasRecoveryKey({ state }: Components['ledger']): boolean {
  return state.folders.values().some(({ recovery }) => recovery.size > 0)
}

function isAdmitted({ members, ledger }: Components): boolean {
  return members.standing === 'member' && ledger.roleOf(members.self) !== undefined
}

/** True for a storage machine that offers no space any more, or is leaving. */
function isGivingUpStorage({ members, ledger }: Components): boolean {
  if (ledger.roleOf(members.self) !== 'storage') return false

  const self = members.member(members.self)
  return self?.capacity === 0 || self?.state !== 'joined'
}

/** A client that connects to the doors of holders with the identity derived from a recovery key. */
export interface Visitor {
  readonly identity: PeerId
  readonly envelopes: Pick<Envelopes, 'open'>
  /** Throws what `knock` throws. */
  knock(address: string, service: string, options: Abortable): Promise<Channel>
}

export function visitorOf(
  { clock, random, log }: { clock: Clock; random: Random; log: Log },
  seed: Uint8Array,
): Visitor {
  const identity = identityFromSeed(seed)

  return {
    identity: peerIdOf(identity),
    envelopes: envelopesOf(identity, random),
    knock: (address, service, { signal }) => knock({ clock, log }, { identity, address, service, signal }),
  }
}

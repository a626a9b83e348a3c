// Connects the recovery of private folders with the door, through which a machine without a cluster key reaches a holder. The
// door is open for it only while some folder has a recovery key.
import type { Abortable } from '../base/abort.ts'
import type { Clock } from '../base/clock.ts'
import type { Log } from '../base/log.ts'
import type { Random } from '../base/random.ts'
import type { PeerId } from '../core/peer.ts'
import type { Channel } from '../core/ports.ts'
import type { Envelopes } from '../core/rights.ts'
import { type RecoveryKey, seedOf } from '../folders/private/recovery-key.ts'
import { serveRecovery } from '../folders/private/recovery-server.ts'
import { recoveryService } from '../folders/private/recovery-stream.ts'
import { knock } from '../net/door/knock.ts'
import { envelopesOf } from '../net/envelopes.ts'
import type { Host } from '../net/host.ts'
import { identityFromSeed, peerIdOf } from '../net/identity.ts'
import type { Components } from './assemble.ts'

export function recoveryIdentityOf(key: RecoveryKey): PeerId {
  return peerIdOf(identityFromSeed(seedOf(key)))
}

/** Returns the way to stop. */
export function offerRecovery({ door }: Pick<Host, 'door'>, { ledger, openVault }: Components): () => void {
  let close: (() => void) | undefined
  const update = (): void => {
    if (close || !ledger.state.folders.values().some(({ recovery }) => recovery.size > 0)) return
    close = door.handle(recoveryService, async (channel, accept) => {
      await serveRecovery({ ...(await openVault()), ledger }, channel, accept)
    })
  }
  update()
  const stopListening = ledger.onChange(update)
  return () => {
    stopListening()
    close?.()
  }
}

/** Whoever shows a recovery key at the doors of holders. */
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

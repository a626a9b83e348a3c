// A cluster secret that has been replaced: whom it still admits, and how long it is kept. Pure.
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'

export interface PreviousSecret {
  secret: Uint8Array
  /** When it expires, in milliseconds since 1970. */
  untilMs: number
  /** The peers that may still connect with it: the members at the time when it was replaced. */
  members: readonly PeerId[]
  /** Whether bootstrap peers may also connect with it, such as a hub that does not have the new key yet. */
  bootstrap: boolean
  /**
   * The kind of this key. Set only if it differs from the current key's kind, because this member was a storage machine
   * at the time.
   */
  kind?: 'storage' | undefined
  /** On a hub: storage machines that may also connect with it. Unlike `members`, they cannot announce the next key. */
  storage?: readonly PeerId[] | undefined
  /** The members and hubs that may connect with it even after `untilMs`. Never empty. */
  awaited?: readonly PeerId[] | undefined
}

/** Whether a previous secret still admits anybody. */
export function isInForce({ untilMs, awaited }: PreviousSecret, nowMs: number): boolean {
  return untilMs > nowMs || awaited !== undefined
}

/** Drops the secrets that admit nobody. Of too many, it drops the oldest for which no peer is awaited. */
export function keptOf(previous: readonly PreviousSecret[], nowMs: number): PreviousSecret[] {
  const inForce = previous.filter((secret) => isInForce(secret, nowMs))
  const awaitedFirst = [...inForce.filter(({ awaited }) => awaited), ...inForce.filter(({ awaited }) => !awaited)]
  const kept = new Set(awaitedFirst.slice(0, limits.secretsKeptMax))

  return inForce.filter((secret) => kept.has(secret))
}

/** The secret with these peers as its awaited ones. The field is absent if there are none. */
export function awaiting({ awaited: _, ...secret }: PreviousSecret, awaited: readonly PeerId[]): PreviousSecret {
  return awaited.length > 0 ? { ...secret, awaited } : secret
}

/** The previous secrets, in which only those peers stay awaited for which `isAwaited` is true. */
export function stillAwaiting(
  previous: readonly PreviousSecret[],
  isAwaited: (peer: PeerId) => boolean,
): PreviousSecret[] {
  return previous.map((secret) => awaiting(secret, secret.awaited?.filter(isAwaited) ?? []))
}

// Variants of libp2p's upgrader, which turns a socket into an encrypted, multiplexed connection. Each inherits from the
// given upgrader and replaces one or two of its methods, so they can be combined.
import type { MultiaddrConnection, Upgrader, UpgraderOptions } from '@libp2p/interface'
import { type Securing, withoutGuess } from './optimistic-negotiation.ts'
import { gatherReads } from './read-gathering.ts'
import { coalesceWrites } from './write-coalescing.ts'

/** An upgrader that saves a round trip of negotiation, and batches small writes and reads. */
export function withFewerRoundTrips(upgrader: Upgrader, secure: Securing = withoutGuess(upgrader)): Upgrader {
  const upgradeInbound = (socket: MultiaddrConnection, options: UpgraderOptions) => {
    batchWritesAndReads(socket)
    return upgrader.upgradeInbound(socket, options)
  }

  const upgradeOutbound = (socket: MultiaddrConnection, options: UpgraderOptions) => {
    batchWritesAndReads(socket)

    // After a simultaneous open, one of the two dialers responds to the handshakes (see `withRole`).
    const isResponder = options.initiator === false
    const prepared = isResponder ? socket : secure(socket)
    return upgrader.upgradeOutbound(prepared, options)
  }

  return Object.create(upgrader, {
    upgradeInbound: { value: upgradeInbound },
    upgradeOutbound: { value: upgradeOutbound },
  })
}

/** Changes `socket` in place. */
function batchWritesAndReads(socket: MultiaddrConnection): void {
  coalesceWrites(socket)
  gatherReads(socket)
}

/** An upgrader that reports the start of an outbound handshake. */
export function withStartReport(upgrader: Upgrader, onStart: () => void): Upgrader {
  const upgradeOutbound = (socket: MultiaddrConnection, options: UpgraderOptions) => {
    onStart()
    return upgrader.upgradeOutbound(socket, options)
  }
  return Object.create(upgrader, { upgradeOutbound: { value: upgradeOutbound } })
}

/** An upgrader for a simultaneous open: both sides dialed, so their roles are agreed on beforehand. */
export function withRole(upgrader: Upgrader, roleNow: () => 'client' | 'server'): Upgrader {
  const upgradeOutbound = (socket: MultiaddrConnection, options: UpgraderOptions) => {
    if (roleNow() === 'client') return upgrader.upgradeOutbound(socket, options)

    // The direction decides whether yamux uses odd or even stream IDs.
    socket.direction = 'inbound'
    return upgrader.upgradeOutbound(socket, { ...options, initiator: false })
  }
  return Object.create(upgrader, { upgradeOutbound: { value: upgradeOutbound } })
}

// Finds out whether a Kubo node is in a private swarm, whose content must not become public by accident. Its RPC does
// not say so, so a swarm counts as public only on evidence.
import { once } from 'node:events'
import { connect } from 'node:net'
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { socketSettings } from '../../../base/outgoing.ts'
import type { KuboClient } from './client.ts'
import { importLimits } from './limits.ts'
import { type KuboRepo, namedRepo } from './repo.ts'

export type Swarm = 'public' | 'private' | 'unknown'

interface SwarmDeps {
  kubo: KuboClient
  peerId: string
  addresses: readonly string[]
  repo: KuboRepo | undefined
  clock: Clock
}

export async function swarmOf(deps: SwarmDeps, options: Abortable): Promise<Swarm> {
  const { kubo, addresses, clock } = deps
  /** For a source of evidence that is not available. */
  const noEvidence = (): undefined => void options.signal?.throwIfAborted()

  const repo = deps.repo ?? (await namedRepo(deps, options).catch(noEvidence))
  if (repo) return repo.hasSwarmKey ? 'private' : 'public'

  // A private swarm cannot use QUIC.
  if (addresses.some((address) => address.includes('/quic'))) return 'public'

  const port = addresses
    .map((address) => /\/tcp\/(\d+)\/p2p\/\w+$/.exec(address)?.[1])
    .find((found) => found !== undefined)
  if (port === undefined) return 'unknown'

  const where = { host: kubo.url.hostname.replace(/^\[|\]$/g, ''), port: Number(port) }
  const probe = (signal: AbortSignal) => greetsInPlainText(where, signal)
  const isPlain = await withDeadline(clock, importLimits.probeMs, 'probing Kubo', probe, options).catch(noEvidence)
  return isPlain ? 'public' : 'unknown'
}

/** A libp2p listener begins with the name of its negotiation protocol. In a private swarm, that is encrypted too. */
async function greetsInPlainText(where: { host: string; port: number }, signal: AbortSignal): Promise<boolean> {
  const socket = connect({ ...where, ...socketSettings(importLimits.probeMs) })

  try {
    // Kubo may wait for the first bytes, to tell libp2p from WebSocket on the same port.
    socket.write('\x13/multistream/1.0.0\n')
    const [greeting] = await once(socket, 'data', { signal })
    return String(greeting).includes('/multistream/1.0.0')
  } finally {
    socket.destroy()
  }
}

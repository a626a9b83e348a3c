// Measures access to a peer that cannot be dialed directly: the round trips until its first block arrives over slow
// links, relayed against direct throughput, and the outage when its only relay restarts. Each peer is a separate
// process on loopback.
import { join } from 'node:path'
import { sleep, systemClock } from '../../base/clock.ts'
import { freePort } from './others/program.ts'
import type { ReachAnswer, ReachCommand } from './reach-role.ts'
import { type BenchOptions, type BenchResult, figure, figureBeside } from './report.ts'
import { Role } from './role.ts'
import { SlowLink } from './slow-link.ts'

/** The end-to-end round-trip time. Each of the two links to the relay contributes half. */
const roundTripMs = 100
/** How long to keep dialing a peer after its relay has restarted. */
const recoveryMaxMs = 120_000
const retryMs = 20

type Peer = Role<ReachCommand, ReachAnswer>

export async function benchReach(options: BenchOptions): Promise<BenchResult> {
  const { runs, say } = options
  const warm = figure('first block of a peer met before, through a connected relay', 'round trips')
  const cold = figure('the same through a relay that is not connected yet', 'round trips')
  const loopback = figure('connection to first block on loopback', 'ms')
  const relayed = figureBeside('transfer through a relay', 'MB/s', 'direct')
  const restartTime = figure('its only relay killed and started again, to first block', 's')

  for (let run = 0; run < runs; run++) {
    say(`run ${run + 1} of ${runs}`)
    const directory = join(options.directory, String(run))

    const far = await overSlowLinks({ ...options, directory })
    warm.values.push(far.warm)
    cold.values.push(far.cold)

    const near = await onLoopback({ ...options, directory })
    loopback.values.push(near.firstBlockMs)
    relayed.ceiling.values.push(near.direct)
    relayed.values.push(near.relayed)
    restartTime.values.push(near.againSeconds)
  }

  return { bench: 'reach', figures: [warm, cold, loopback, relayed, restartTime] }
}

const anyPort = ['/ip4/127.0.0.1/tcp/0']

async function openRelay(relay: Peer, directory: string, listen = anyPort, identity?: string) {
  const opened = await relay.ask({ do: 'open', directory, listen, bootstrap: [], ...(identity && { identity }) })
  const [address = ''] = opened.addresses ?? []
  return { address, port: portOf(address), peer: opened.peer!, identity: opened.identity! }
}

/** The round trips until the first block of a peer that does not listen, with and without a connection to its relay. */
async function overSlowLinks({ directory, signal }: BenchOptions): Promise<{ warm: number; cold: number }> {
  using relay: Peer = new Role('reach-role', signal)
  using hiddenPeer: Peer = new Role('reach-role', signal)

  const port = await freePort()
  const link = { roundTripMs: roundTripMs / 2, handshakeMs: roundTripMs / 2, bytesPerSecond: Infinity }
  using near = await SlowLink.open(port, link)
  using far = await SlowLink.open(port, link)

  // The relay announces only the slow link's address, so that no peer bypasses the link.
  const { peer = '' } = await relay.ask({
    do: 'open',
    directory: join(directory, 'slow-relay'),
    listen: [`/ip4/127.0.0.1/tcp/${port}`],
    bootstrap: [],
    announce: [`/ip4/127.0.0.1/tcp/${near.port}`],
  })
  const relayAddressVia = (line: { port: number }) => `/ip4/127.0.0.1/tcp/${line.port}/p2p/${peer}`

  await hiddenPeer.ask({
    do: 'open',
    directory: join(directory, 'slow-hidden'),
    listen: [],
    bootstrap: [relayAddressVia(far)],
  })
  // `place` waits until the peer has a reservation at the relay.
  const reservation = await hiddenPeer.ask({ do: 'place' })
  const target = { peer: reservation.peer!, addresses: [`${relayAddressVia(near)}/p2p-circuit`] }

  using dialer: Peer = new Role('reach-role', signal)
  const measure = async (name: string, isRelayConnected: boolean) => {
    await dialer.ask({ do: 'open', directory: join(directory, name), listen: [], bootstrap: [] })
    if (isRelayConnected) await dialer.ask({ do: 'connect', address: relayAddressVia(near) })
    const { seconds = 0 } = await dialer.ask({ do: 'block', ...target })
    await dialer.ask({ do: 'close' })
    return (seconds * 1000) / roundTripMs
  }

  // Warm up, because newly started processes are slower.
  await measure('slow-first', true)
  return { warm: await measure('slow-warm', true), cold: await measure('slow-cold', false) }
}

interface LoopbackResult {
  firstBlockMs: number
  direct: number
  relayed: number
  againSeconds: number
}

async function onLoopback({ directory, sizeBytes, signal }: BenchOptions): Promise<LoopbackResult> {
  using hiddenPeer: Peer = new Role('reach-role', signal)
  using dialer: Peer = new Role('reach-role', signal)
  using firstRelay: Peer = new Role('reach-role', signal)
  const pathOf = (name: string) => join(directory, name)

  const relay = await openRelay(firstRelay, pathOf('relay'))
  const bootstrap = [`${relay.address}/p2p/${relay.peer}`]
  await hiddenPeer.ask({ do: 'open', directory: pathOf('hidden'), listen: [], bootstrap })
  const { peer } = await hiddenPeer.ask({ do: 'place' })

  await dialer.ask({ do: 'open', directory: pathOf('dialer'), listen: anyPort, bootstrap: [] })
  const toRelay = { peer: relay.peer, addresses: [relay.address] }
  const viaRelay = { peer: peer!, addresses: [`${relay.address}/p2p/${relay.peer}/p2p-circuit`] }

  // The first fetch warms up. The second is timed, on a new connection.
  await dialer.ask({ do: 'block', ...toRelay })
  await dialer.ask({ do: 'close' })
  await dialer.ask({ do: 'open', directory: pathOf('dialer-warm'), listen: anyPort, bootstrap: [] })
  const first = await dialer.ask({ do: 'block', ...toRelay })

  // Warm up, because the first transfer is slower on either route.
  await dialer.ask({ do: 'transfer', ...toRelay, bytes: sizeBytes })
  const direct = await dialer.ask({ do: 'transfer', ...toRelay, bytes: sizeBytes })
  await dialer.ask({ do: 'close' })

  // Reopen the dialer without a listen address, and start the transfer immediately. Otherwise the peers would upgrade
  // to a direct connection and bypass the relay.
  await dialer.ask({ do: 'open', directory: pathOf('dialer-hidden'), listen: [], bootstrap: [] })
  const relayed = await dialer.ask({ do: 'transfer', ...viaRelay, bytes: sizeBytes })
  const { relayedBytes = 0 } = await firstRelay.ask({ do: 'relayed' })
  if (relayedBytes < sizeBytes) throw new Error(`only ${relayedBytes} of ${sizeBytes} bytes went through the relay`)
  await dialer.ask({ do: 'close' })

  firstRelay[Symbol.dispose]()
  const startedMs = systemClock.monotonicMs()
  using restartedRelay: Peer = new Role('reach-role', signal)
  const listen = [`/ip4/127.0.0.1/tcp/${relay.port}`]
  await openRelay(restartedRelay, pathOf('relay-again'), listen, relay.identity)
  await dialUntilReached(dialer, pathOf('dialer-again'), viaRelay, signal)
  const againSeconds = (systemClock.monotonicMs() - startedMs) / 1000

  const rate = ({ seconds = 0 }: ReachAnswer) => sizeBytes / 1e6 / seconds
  return { firstBlockMs: (first.seconds ?? 0) * 1000, direct: rate(direct), relayed: rate(relayed), againSeconds }
}

// Retries until a block arrives, because the dialer is not notified when the relay is back.
async function dialUntilReached(
  dialer: Peer,
  directory: string,
  target: { peer: ReachAnswer['peer']; addresses: string[] },
  signal: AbortSignal,
): Promise<void> {
  await dialer.ask({ do: 'open', directory, listen: [], bootstrap: [] })

  const deadlineMs = systemClock.monotonicMs() + recoveryMaxMs
  for (;;) {
    try {
      await dialer.ask({ do: 'block', peer: target.peer!, addresses: target.addresses })
      return
    } catch (error) {
      if (systemClock.monotonicMs() > deadlineMs) throw error
      await sleep(systemClock, retryMs, signal)
    }
  }
}

function portOf(address: string): number {
  return Number(/\/tcp\/(\d+)/.exec(address)?.[1])
}

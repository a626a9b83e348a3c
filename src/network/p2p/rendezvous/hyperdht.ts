// Loads hyperdht when it is first needed, and declares the part of it that potluck uses. An installed package has it in
// `dist/hyperdht` (see tools/hyperdht.js); a checkout that was not built has it in node_modules.
import { createRequire } from 'node:module'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import type { RendezvousNodes } from '../../../core/rendezvous.ts'
import { NetError } from '../errors.ts'
import { rendezvousLimits } from './limits.ts'

export interface KeyPair {
  publicKey: Uint8Array
  secretKey: Uint8Array
}

/** An encrypted, reliable stream over UDP. */
export interface DhtStream {
  readonly rawStream: { remoteHost: string; remotePort: number }
  on(event: 'data', listen: (bytes: Uint8Array) => void): void
  on(event: 'error', listen: (error: Error) => void): void
  on(event: 'open' | 'end' | 'close' | 'drain', listen: () => void): void
  write(bytes: Uint8Array): boolean
  /** Resolves once the other side has acknowledged all that was written. */
  flush(): Promise<boolean>
  end(): void
  destroy(error?: Error): void
  pause(): void
  resume(): void
}

export interface DhtServer {
  /** The nodes at which it is announced. */
  readonly relayAddresses: readonly unknown[]
  listen(keyPair: KeyPair): Promise<unknown>
  refresh(): void
  close(): Promise<void>
}

export interface DhtNode {
  readonly bootstrapped: boolean
  readonly online: boolean
  /** Other nodes see this one at different ports: it is behind a symmetric NAT. */
  readonly randomized: boolean
  readonly firewalled: boolean
  readonly nodes: { readonly length: number }
  fullyBootstrapped(): Promise<void>
  on(event: 'add-node', listen: () => void): void
  /** `holepunch` is called once both sides know their NAT types and are ready to punch. */
  connect(publicKey: Uint8Array, options: { localConnection: boolean; holepunch(): boolean }): DhtStream
  createServer(options: { shareLocalAddress: boolean }, accept: (stream: DhtStream) => void): DhtServer
  destroy(options: { force: boolean }): Promise<void>
}

interface HyperDht {
  new (options: object): DhtNode
  BOOTSTRAP: string[]
  keyPair(seed: Uint8Array): KeyPair
}

/** Throws RENDEZVOUS_UNAVAILABLE. */
export function loadHyperDht(): HyperDht {
  try {
    return requireHyperDht()
  } catch (cause) {
    const why = sentenceOf(cause).split('\n')[0]
    throw new NetError(
      'RENDEZVOUS_UNAVAILABLE',
      `the rendezvous is not available in this installation: it needs Linux with glibc, macOS or Windows, on x64 or arm64 (${why})`,
      { cause },
    )
  }
}

function requireHyperDht(): HyperDht {
  const load = createRequire(import.meta.url)
  try {
    return load('../../../../dist/hyperdht/index.cjs')
  } catch (error) {
    if (codeOf(error) !== 'MODULE_NOT_FOUND') throw error
    return load('hyperdht')
  }
}

/** Joins the DHT as a client, which stores nothing for others. Throws RENDEZVOUS_UNAVAILABLE. */
export function openDhtNode(nodes: RendezvousNodes): DhtNode {
  const Dht = loadHyperDht()
  const bootstrap = nodes === 'public' ? Dht.BOOTSTRAP : nodes.split(',')
  const isOnLoopback = bootstrap.every((node) => /^127\.[\d.]+:/.test(node))

  return new Dht({
    bootstrap,
    host: isOnLoopback ? '127.0.0.1' : '0.0.0.0',
    ephemeral: true,
    connectionKeepAlive: rendezvousLimits.keepAliveMs,
    randomPunchInterval: rendezvousLimits.randomPunchMs,
  })
}

// Expands the keyword `public` in the `bootstrap` setting to the public IPFS peers. The keyword itself is stored, so a
// later release can update the list.
import * as commands from '../../advice/commands.ts'
import { NodeError } from './errors.ts'

export const publicBootstrap = 'public'

/** The defaults of Kubo 0.40.1 (FallbackBootstrapPeers in boxo's autoconf), without the last peer's QUIC address. */
export const publicBootstrapAddresses: readonly string[] = [
  '/dnsaddr/bootstrap.libp2p.io/p2p/QmNnooDu7bfjPFoTZYxMNLWUQJyrVwtbZg5gBMjTezGAJN',
  '/dnsaddr/bootstrap.libp2p.io/p2p/QmQCU2EcMqAqQPR2i9bChDtGNJchTbq5TbXJJ16u19uLTa',
  '/dnsaddr/bootstrap.libp2p.io/p2p/QmbLHAnMoJPWSCR5Zhtx6BHJX9KiKNN6tpvbUcqanj75Nb',
  '/dnsaddr/bootstrap.libp2p.io/p2p/QmcZf59bWwK5XFi76CZX8cbJ4BhTzzA3gU1ZjYZcYW3dwt',
  '/dnsaddr/va1.bootstrap.libp2p.io/p2p/12D3KooWKnDdG3iXw9eTFijk3EWSunZcFi54Zka4wmtqtt6rPxc8',
  '/ip4/104.131.131.82/tcp/4001/p2p/QmaCpDMGvV2BGHeYERUEnRQAwe3N8SzbUtfsmvsqQLuvuJ',
]

export const publicBootstrapHint = `to join the public IPFS network, run '${commands.configBootstrap('public')}' and restart, or start with '--bootstrap public'`

interface BootstrapSettings {
  readonly network: 'private' | 'open'
  readonly bootstrap: readonly string[]
}

export function isBootstrapAllowed({ network, bootstrap }: BootstrapSettings): boolean {
  return network === 'open' || !bootstrap.includes(publicBootstrap)
}

/** Throws CONFIG_INVALID. */
export function requireBootstrapAllowed(settings: BootstrapSettings): void {
  if (isBootstrapAllowed(settings)) return
  throw new NodeError(
    'CONFIG_INVALID',
    "bootstrap 'public' lists peers of the public IPFS network, which a private network cannot connect to; " +
      "remove it from 'bootstrap', or set 'network' to 'open', which makes all content of this peer public",
  )
}

/** The multiaddrs to dial. Throws CONFIG_INVALID. */
export function bootstrapAddresses(settings: BootstrapSettings): string[] {
  requireBootstrapAllowed(settings)
  const expanded = settings.bootstrap.flatMap((entry) => (entry === publicBootstrap ? publicBootstrapAddresses : entry))
  return [...new Set(expanded)]
}

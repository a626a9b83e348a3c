// The settings of a machine that serves others on the internet: the peers it relays for and the proxies it trusts.
// They are part of `configKeys` in config.ts.
import { isIP } from 'node:net'
import { limits } from '../../core/limits.ts'
import { readPeerId } from '../../core/peer-id.ts'
import { countTo, invalid, textList } from './config-parsers.ts'

export interface HubConfig {
  /** Peer IDs, or `all`. */
  readonly 'relay.peers': readonly string[]
  readonly 'relay.connections': number
  /** IP addresses, or networks such as 172.18.0.0/16. */
  readonly proxies: readonly string[]
}

export const hubKeys = {
  'relay.peers': {
    fallback: [],
    explain:
      'in the open network, the peer IDs to and from which this hub relays content, or `all`; for other peers it relays at most 128 KiB per connection',
    parse: (value: unknown): string[] =>
      textList(value).map((text) => {
        const peer = text === 'all' ? text : readPeerId(text)
        if (!peer) throw invalid("a list of peer IDs such as 12D3KooW…, or 'all'")
        return peer
      }),
  },
  'relay.connections': {
    fallback: limits.circuitsMax,
    explain: 'number of connections that this machine relays at a time for members, or for `relay.peers`',
    parse: countTo(limits.circuitsMax),
  },
  proxies: {
    fallback: [],
    explain:
      'IP addresses or networks of the reverse proxies in front of WebSocket, the routing API and the gateways, whose X-Forwarded-For header is trusted',
    parse: (value: unknown): string[] => {
      const list = textList(value)
      if (!list.every(isNetwork))
        throw invalid('a list of IP addresses or networks, such as 127.0.0.1 or 172.18.0.0/16')
      return list
    },
  },
} as const

function isNetwork(text: string): boolean {
  // Split `ADDRESS` or `ADDRESS/BITS`. Without a prefix length, any valid one stands in, here 1.
  const [, ip = '', bits = 1] = /^([^/%]+)(?:\/([1-9]\d*))?$/.exec(text) ?? []
  const family = isIP(ip)
  const bitsMax = family === 4 ? 32 : 128

  return family !== 0 && Number(bits) <= bitsMax
}

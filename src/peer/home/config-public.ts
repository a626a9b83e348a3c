// The settings of the second host and the second gateway, with which a member serves published content, and of what the
// open network is told. They are part of `configKeys`.
import { domainName, listener, oneOf, textList } from './config-parsers.ts'

export interface PublicConfig {
  readonly 'public.listen': readonly string[]
  readonly 'public.bootstrap': readonly string[]
  readonly 'public.announce': readonly string[]
  readonly 'public.gateway': string
  readonly 'public.domain': string
  readonly provide: 'roots' | 'files'
}

export const publicKeys = {
  'public.listen': {
    atOnce: true,
    fallback: [],
    explain:
      'multiaddrs at which this member serves published content to everybody, such as /ip4/0.0.0.0/tcp/4001; it then stores all of that content; empty: off',
    parse: textList,
  },
  'public.bootstrap': {
    atOnce: true,
    fallback: [],
    explain:
      'with `public.listen`: multiaddrs of the DHT in which published content is announced; `public` selects the well-known IPFS peers',
    parse: textList,
  },
  'public.announce': {
    atOnce: true,
    fallback: [],
    explain: 'multiaddrs to advertise instead of those of `public.listen`, such as /dns4/home.example/tcp/4001',
    parse: textList,
  },
  'public.gateway': {
    fallback: '',
    explain:
      'HOST:PORT at which every browser gets the pins of an open peer, or published content, which a member then stores whole; empty: off',
    parse: listener(8080),
  },
  'public.domain': {
    atOnce: true,
    fallback: '',
    explain: 'domain under which the public gateway serves subdomains, as in CID.ipfs.DOMAIN and KEY.ipns.DOMAIN',
    parse: domainName,
  },
  provide: {
    atOnce: true,
    fallback: 'files',
    explain:
      'what is announced in the open network: `roots` of pins and publications, or also their directories and `files`',
    ...oneOf(['roots', 'files']),
  },
} as const

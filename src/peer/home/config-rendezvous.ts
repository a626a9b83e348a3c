// The setting that lets machines behind NAT find each other without an open port. It is part of `configKeys` in
// config.ts. It is off by default because it discloses information to third parties, which its `explain` text lists.
import { disclosureOf, parseNodes, rendezvousForms } from '../../core/rendezvous.ts'
import { invalid } from './config-parsers.ts'

export interface RendezvousConfig {
  /** `off`, `public`, or bootstrap nodes as `HOST:PORT,HOST:PORT`. */
  readonly rendezvous: string
}

export const rendezvousKeys = {
  rendezvous: {
    atOnce: true,
    fallback: 'off',
    explain: `connect to members on other networks without an open port: \`off\`, \`public\`, or bootstrap nodes of your choice as HOST:PORT,HOST:PORT. With \`public\`, ${disclosureOf('public')}`,
    parse: (value: unknown): string => {
      const isList = Array.isArray(value) && value.every((node) => typeof node === 'string')
      const text = isList ? value.join() : value
      if (typeof text !== 'string') throw invalid(rendezvousForms)
      if (text.toLowerCase() === 'off') return 'off'

      const setting = parseNodes(text)
      if (setting === undefined) throw invalid(rendezvousForms)
      return setting
    },
  },
} as const

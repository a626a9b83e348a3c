// Stores the tickets that this machine has issued, keyed by the hash of their token. They are in the table of members,
// so they are discarded when the machine leaves its cluster.

import { sha256 } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { Table } from '../../../core/ports.ts'
import { roles } from '../../../core/rights.ts'
import { count, flag, list, map, maybe, message, peerId, text, word } from '../../../core/shapes.ts'
import { grantsMax } from '../../../network/p2p/secrets/invite.ts'
import { NodeError } from '../../home/errors.ts'
import { ticketLimits } from './limits.ts'
import { endOf, type IssuedTicket, type IssuerState } from './ticket-rules.ts'

const ticketCodec = message(
  map('ticket', {
    role: word('role', roles),
    issuedMs: count('time'),
    expiresMs: maybe(count('time')),
    once: flag,
    generation: count('generation'),
    usedBy: maybe(peerId),
    isAssigned: flag,
    namesRole: maybe(flag),
    folders: maybe(list('list of folders', text('id', limits.folderWriterCharactersMax), grantsMax)),
  }),
  { refuse: (what) => new NodeError('HOME_INVALID', `a stored invite has ${what}`) },
)
const allRows = { from: 'ticket/', to: 'ticket0' }
const rowOf = (token: Uint8Array): string => allRows.from + Buffer.from(sha256(token)).toString('hex')

export class TicketStore {
  readonly #table: Table

  constructor(table: Table) {
    this.#table = table
  }

  get count(): number {
    return [...this.#table.range(allRows)].length
  }

  get(token: Uint8Array): IssuedTicket | undefined {
    const bytes = this.#table.get(rowOf(token))
    return bytes && ticketCodec.decode(bytes)
  }

  put(token: Uint8Array, ticket: IssuedTicket): Promise<void> {
    return this.#table.write([
      { put: rowOf(token), value: ticketCodec.encode({ namesRole: undefined, folders: undefined, ...ticket }) },
    ])
  }

  /** Deletes used, expired and revoked tickets after `rememberMs`, or at once if `storedMax` tickets are stored. */
  async prune(issuer: IssuerState): Promise<void> {
    const all = [...this.#table.range(allRows)]
    const isFull = all.length >= ticketLimits.storedMax

    const isObsolete = (ticket: IssuedTicket): boolean => {
      if (endOf(ticket, issuer) === undefined) return false

      const ageMs = issuer.nowMs - (ticket.expiresMs ?? ticket.issuedMs)
      return isFull || ageMs > ticketLimits.rememberMs
    }

    const obsoleteRows = all.filter(([, bytes]) => isObsolete(ticketCodec.decode(bytes)))
    if (obsoleteRows.length > 0) await this.#table.write(obsoleteRows.map(([row]) => ({ delete: row })))
  }
}

// Stores the role invites that this machine has issued, keyed by the hash of their token. They are in the table of
// members, so they are discarded when the machine leaves its cluster.

import { sha256 } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { Table } from '../../../core/ports.ts'
import { roles } from '../../../core/rights.ts'
import { count, flag, list, map, maybe, message, peerId, text, word } from '../../../core/shapes.ts'
import { grantsMax } from '../../../network/p2p/secrets/invite.ts'
import { ledgerLimits } from '../../../network/rights/limits.ts'
import { NodeError } from '../../home/errors.ts'
import { roleInviteLimits } from './limits.ts'
import { endOf, type IssuedRoleInvite, type IssuerState } from './role-invite-rules.ts'

const roleInviteCodec = message(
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
    // Each of them has a statement in the ledger.
    knownBy: maybe(list('list of machines', peerId, ledgerLimits.statementsMax)),
    ledgerSize: maybe(count('count')),
  }),
  { refuse: (what) => new NodeError('HOME_INVALID', `a stored invite has ${what}`) },
)
// Earlier releases called a role invite a ticket, and the stored keys keep that word.
const allRows = { from: 'ticket/', to: 'ticket0' }
const rowOf = (token: Uint8Array): string => allRows.from + Buffer.from(sha256(token)).toString('hex')

export class RoleInviteStore {
  readonly #table: Table

  constructor(table: Table) {
    this.#table = table
  }

  get count(): number {
    return [...this.#table.range(allRows)].length
  }

  all(): IssuedRoleInvite[] {
    return Array.from(this.#table.range(allRows), ([, bytes]) => roleInviteCodec.decode(bytes))
  }

  get(token: Uint8Array): IssuedRoleInvite | undefined {
    const bytes = this.#table.get(rowOf(token))
    return bytes && roleInviteCodec.decode(bytes)
  }

  put(token: Uint8Array, invite: IssuedRoleInvite): Promise<void> {
    const absent = { namesRole: undefined, folders: undefined, knownBy: undefined, ledgerSize: undefined }
    const value = roleInviteCodec.encode({ ...absent, ...invite })
    return this.#table.write([{ put: rowOf(token), value }])
  }

  /** Deletes used, expired and revoked role invites after `rememberMs`, or at once if `storedMax` are stored. */
  async prune(issuer: IssuerState): Promise<void> {
    const all = [...this.#table.range(allRows)]
    const isFull = all.length >= roleInviteLimits.storedMax

    const isObsolete = (invite: IssuedRoleInvite): boolean => {
      if (endOf(invite, issuer) === undefined) return false

      const ageMs = issuer.nowMs - (invite.expiresMs ?? invite.issuedMs)
      return isFull || ageMs > roleInviteLimits.rememberMs
    }

    const obsoleteRows = all.filter(([, bytes]) => isObsolete(roleInviteCodec.decode(bytes)))
    if (obsoleteRows.length > 0) await this.#table.write(obsoleteRows.map(([row]) => ({ delete: row })))
  }
}

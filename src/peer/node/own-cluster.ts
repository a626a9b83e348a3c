// Reads what this machine knows of its current cluster, with or without a running peer, so that a join can tell whether
// an invite is from the same cluster. The ledger is the signed history of roles.

import type { Random } from '../../base/random.ts'
import type { Store } from '../../content/store/open.ts'
import { newIdentity } from '../../network/p2p/identity.ts'
import { Ed25519Signer } from '../../network/p2p/signer.ts'
import { Ledger, ledgerRows } from '../../network/rights/ledger.ts'
import { decodeStatement } from '../../network/rights/statement.ts'
import type { Home } from '../home/home.ts'
import { clusterTables } from '../home/tables.ts'
import type { OwnLedger } from './access/own-content.ts'
import type { RedeemDeps } from './access/redeem.ts'
import type { Online } from './online.ts'

export interface JoinDeps extends RedeemDeps {
  home: Home
  random: Random
  store: Pick<Store, 'table' | 'pins'>
}

/** The running peer; undefined if there is none. */
export type Running = Pick<Online, 'components' | 'folders'> | undefined

export async function identityOf(home: Home): Promise<Uint8Array> {
  const present = await home.readSecret('identity.key')
  if (present) return present

  const made = newIdentity()
  await home.writeSecret('identity.key', made)
  return made
}

/** This machine's ledger; undefined if it is empty. */
export async function ownLedger(deps: JoinDeps, online: Running): Promise<OwnLedger | undefined> {
  if (online) {
    const { ledger, members } = online.components
    return ledger.isEmpty ? undefined : { ledger, self: members.self, folders: online.folders }
  }

  const { home, store, clock, log } = deps
  const table = store.table(clusterTables.members)
  // Look into the table first, because opening the ledger would create an identity.
  if (!table.get(firstLedgerKey())) return undefined

  const signer = new Ed25519Signer(await identityOf(home))
  return { ledger: new Ledger({ table, signer, clock, log }), self: signer.self, folders: undefined }
}

/** The table key of a ledger's first statement. It does not depend on the statement, so an empty one will do. */
function firstLedgerKey(): string {
  const [key] = ledgerRows([new Uint8Array(0)])[0]!
  return key
}

/** Whether one of these addresses belongs to a stored member. It works without a running peer. */
export function knowsAny({ store }: JoinDeps, addresses: readonly string[]): boolean {
  const table = store.table(clusterTables.members)

  return addresses.some((address) => {
    // The address comes from an invite, so its peer ID is cut to a length that is safe for a table key.
    const peer = address.split('/p2p/').at(-1)?.slice(0, 100)
    return table.get(`entry/${peer}`) !== undefined
  })
}

export function sharesStatement(ledger: Ledger, statements: readonly Uint8Array[]): boolean {
  const knownIds = new Set(ledger.all().map(({ id }) => id))
  return statements.some((bytes) => knownIds.has(decodeStatement(bytes).id))
}

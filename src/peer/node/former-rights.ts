// Keeps locked private folders readable after this machine has changed its cluster or its identity. A locked folder is
// one whose content this machine must keep until a date. This file stores this machine's keys for those folders, and
// the old ledgers (the signed histories of readers and keys), which recovery keys and kits need. Neither gives any
// rights in the present cluster. An envelope is a folder's keys, encrypted for one machine.

import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import { setOfKey } from '../../content/pins/pin.ts'
import { lockRootPrefix } from '../../content/pins/retention.ts'
import type { Table } from '../../core/ports.ts'
import { prefixed } from '../../core/prefixed.ts'
import type { NamedRoots } from '../../core/roots.ts'
import { envelopesOf } from '../../network/p2p/envelopes.ts'
import { newIdentity, peerIdOf } from '../../network/p2p/identity.ts'
import { Ed25519Signer } from '../../network/p2p/signer.ts'
import { KeyRing } from '../../network/rights/keys.ts'
import { Ledger, type LedgerDeps, ledgerRows } from '../../network/rights/ledger.ts'
import { folderIdOf, type Statement } from '../../network/rights/statement.ts'
import type { Change } from '../home/change.ts'
import { type Home, secretText } from '../home/home.ts'
import { clusterTables, vaultPrefix } from '../home/tables.ts'

interface KeepingDeps {
  home: Home
  store: { table(name: string): Table; pins: Pick<NamedRoots, 'names'> }
  clock: Clock
  random: Random
  log: Log
}

export const formerRightsTable = 'former-rights'
const keysRow = (folder: string): string => `keys/${folder}`

function lockedFolderIds(roots: Pick<NamedRoots, 'names'>): Set<string> {
  const prefix = vaultPrefix + lockRootPrefix
  return new Set(roots.names(prefix).map((name) => setOfKey(name.slice(prefix.length))))
}

/** Returns the stored ledgers, the newest first, and gives `keyRing` the keys of the folders that are still locked. */
export function openFormerRights(deps: LedgerDeps, roots: Pick<NamedRoots, 'names'>, keyRing: KeyRing): Ledger[] {
  const lockedIds = lockedFolderIds(roots)
  if (lockedIds.size === 0) return []

  // The ledgers are stored under the prefixes `0/`, `1/` and so on.
  const ledgers: Ledger[] = []
  for (;;) {
    const ledger = new Ledger({ ...deps, table: prefixed(deps.table, `${ledgers.length}/`) })
    if (ledger.isEmpty) break

    ledgers.push(ledger)
    keyRing.read(ledger.all().filter((statement) => lockedIds.has(folderOf(statement))))
  }

  for (const folder of lockedIds) {
    const envelope = deps.table.get(keysRow(folder))
    if (envelope) keyRing.take(folder, envelope)
  }

  return ledgers
}

function folderOf(statement: Statement): string {
  return statement.content.kind === 'keys' ? statement.content.folder : folderIdOf(statement)
}

/** Extends a join or leave to save the ledgers and keys of locked folders. `successor` is the new identity, if any. */
export async function withFormerRights(deps: KeepingDeps, change: Change, successor?: Uint8Array): Promise<Change> {
  const { home, store, random } = deps
  const lockedIds = lockedFolderIds(store.pins)
  if (lockedIds.size === 0) return { ...change, tables: { ...change.tables, [formerRightsTable]: [] } }

  const identity = await home.readSecret('identity.key')
  if (!identity) return change

  const envelopes = envelopesOf(identity, random)
  const { ledgers, keyRing } = rightsHeld(deps, identity, envelopes)
  const rows = rowsOfLedgers(neededLedgers(ledgers, lockedIds))

  // If the change deletes the identity, generate the next one now instead of at the next start, because the keys must
  // be encrypted for it.
  const generatedIdentity = change.files['identity.key'] === null ? newIdentity() : undefined
  const nextPeer = peerIdOf(generatedIdentity ?? successor ?? identity)
  for (const folder of lockedIds) {
    const envelope = keyRing.envelopeFor(nextPeer, folder, envelopes)
    if (envelope) rows.push([keysRow(folder), envelope])
  }

  return {
    files: { ...change.files, ...(generatedIdentity && { 'identity.key': secretText(generatedIdentity) }) },
    tables: {
      ...change.tables,
      [formerRightsTable]: rows.map(([row, bytes]) => [row, Buffer.from(bytes).toString('base64')]),
    },
  }
}

/** The ledgers of this machine's present and former clusters, the newest first, and the keys that they give it. */
function rightsHeld(
  { store, clock, log }: KeepingDeps,
  identity: Uint8Array,
  envelopes: ReturnType<typeof envelopesOf>,
): { ledgers: Ledger[]; keyRing: KeyRing } {
  const signer = new Ed25519Signer(identity)
  const keyRing = new KeyRing(signer.self, envelopes)

  const presentLedger = new Ledger({ table: store.table(clusterTables.members), signer, clock, log })
  keyRing.read(presentLedger.all())

  const formerDeps = { table: store.table(formerRightsTable), signer, clock, log }
  const formerLedgers = openFormerRights(formerDeps, store.pins, keyRing)
  return { ledgers: [presentLedger, ...formerLedgers], keyRing }
}

function rowsOfLedgers(ledgers: readonly Ledger[]): [string, Uint8Array][] {
  const rows: [string, Uint8Array][] = []
  for (const [index, ledger] of ledgers.entries()) {
    for (const [row, bytes] of ledgerRows(ledger.statements())) rows.push([`${index}/${row}`, bytes])
  }

  return rows
}

/** The ledgers that name a locked folder and are not contained in a newer one. */
function neededLedgers(ledgers: readonly Ledger[], lockedIds: ReadonlySet<string>): Ledger[] {
  const statementIds = ledgers.map((ledger) => new Set(ledger.all().map(({ id }) => id)))

  return ledgers.filter(({ state }, index) => {
    if (lockedIds.isDisjointFrom(state.folders)) return false

    const newer = statementIds.slice(0, index)
    return !newer.some((ids) => statementIds[index]!.isSubsetOf(ids))
  })
}

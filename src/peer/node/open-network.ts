// Keeps a cluster's content out of the open network, where a peer serves its whole store to everybody. A home directory
// with such content may not switch to that network. One that potluck 0.5.0 or earlier has switched stays there, and
// serves only its public pins. Any other private content needs a confirmation (open-consent.ts). The checks read the
// store directly, so that they work without a running peer.

import * as commands from '../../advice/commands.ts'
import { type CountingLog, logged } from '../../base/failures.ts'
import { advise } from '../../base/suggestions.ts'
import { groupPrefix, isTrash, pinOf, pinPrefix, pinSetPrefix } from '../../content/pins/pin.ts'
import { localRecords } from '../../content/records/local-records.ts'
import { indexRow } from '../../content/records/rows.ts'
import type { Store } from '../../content/store/open.ts'
import type { Trouble } from '../../core/member.ts'
import type { Table } from '../../core/ports.ts'
import { prefixed } from '../../core/prefixed.ts'
import { closedRows } from '../../folders/registry/closed-folders.ts'
import { openRows } from '../../folders/registry/open-rows.ts'
import { locallyDefined, withdrawnFolders } from '../../folders/registry/withdrawn.ts'
import { sentenceOfTrouble } from '../../network/members/problems.ts'
import { peerIdOf } from '../../network/p2p/identity.ts'
import { dhtPrefixes, lastRanOpen } from '../../network/p2p/libp2p/datastore.ts'
import { type Change, clearTable } from '../home/change.ts'
import { type Config, readSettings } from '../home/config.ts'
import { NodeError } from '../home/errors.ts'
import type { Home } from '../home/home.ts'
import { withReserve } from '../home/reserve.ts'
import { clusterTables, vaultPrefix } from '../home/tables.ts'
import { type ConsentStore, OpenConsent } from './open-consent.ts'

type Stored = Pick<Store, 'table' | 'pins'>

interface NetworkDeps {
  home: Home
  store: ConsentStore
  log: CountingLog
}

/** In the table `home`: the network in which this home directory last ran. Not written before 0.6.0. */
const networkRow = 'network'
/** Has a row once this machine has parted from other members. Only its presence matters. */
const formerMembersTable = 'former-members'

const advice = advise`keep this one private ('${commands.config('network', 'private')}'), and publish from a second home directory: '${commands.inHome('DIR', commands.startOpen())}', with other ports`

export const withheldContent: Trouble = {
  what: "this home directory is in the open network but has a cluster's content, which is kept but neither announced nor served; only pins added in the open network are public",
  mend: advice.text,
}

/**
 * Throws CONFIG_INVALID if this home directory may not run in the open network, and CONFIRMATION_NEEDED if that would
 * make private content public. `yes` gives and stores that confirmation.
 */
export async function requireMayBeOpen(deps: NetworkDeps, { yes = false } = {}): Promise<void> {
  await requireNoClusterContent(deps)

  const consent = await consentOf(deps)
  if (yes) await consent.give()
  else consent.require()
}

/** Call it before anything is added under this setting, also without going online. */
export async function followNetwork(deps: NetworkDeps, network: Config['network']): Promise<void> {
  const consent = await consentOf(deps)

  // A home directory must open on a full disk, which takes no new content either.
  await withReserve(deps.home, () => consent.follow(network)).catch(logged(deps.log, 'note which content is public'))
}

/** Ends a confirmation that no start has used. */
export async function withdrawConsent(deps: NetworkDeps): Promise<void> {
  if (!(await wasLastRunOpen(deps))) await new OpenConsent(deps.store, { wasLastRunOpen: false }).withdraw()
}

async function consentOf(deps: NetworkDeps): Promise<OpenConsent> {
  return new OpenConsent(deps.store, { wasLastRunOpen: await wasLastRunOpen(deps) })
}

async function requireNoClusterContent(deps: NetworkDeps): Promise<void> {
  if (await hasSwitchedAlready(deps)) return

  const obstacle = obstacleIn(deps.store)
  if (obstacle)
    throw new NodeError(
      'CONFIG_INVALID',
      advise`network 'open' would make a cluster's content public, because this home directory ${obstacle}; ${advice}`,
    )

  // An open peer has no trash: it would take the roots of removed pins for pins, and announce them.
  if (hasRemovedPins(deps.store))
    throw new NodeError(
      'CONFIG_INVALID',
      advise`network 'open' would make the removed pins in the trash public; while this peer runs in its private network, list them with '${commands.pinLsRemoved()}', end each with '${commands.pinRmNow('CID')}', and run '${commands.gc()}'; or ${advice}`,
    )

  // Only replication releases groups, and it does not run in the open network.
  if (deps.store.pins.names('').some((name) => name.includes(groupPrefix + pinSetPrefix)))
    throw new NodeError(
      'CONFIG_INVALID',
      advise`network 'open' would make large pins public that cannot be removed there, because they are stored for a cluster; ${advice}, and move them with '${commands.exportCar()}'`,
    )
}

/** Call it before the host opens. `withholds`: only public pins may be served. Throws as `requireMayBeOpen`. */
export async function enterNetwork(
  deps: NetworkDeps & { store: Pick<Store, 'gc'> },
  network: Config['network'],
): Promise<{ withholds: boolean }> {
  const { home, store, log } = deps
  const isOpen = network === 'open'
  const withholds = isOpen && obstacleIn(store) !== undefined

  if (isOpen) await requireMayBeOpen(deps)
  await followNetwork(deps, network)

  // Only a home directory that an earlier release has already switched gets here with a cluster's content.
  if (withholds) {
    log.warn(sentenceOfTrouble(withheldContent))

    // Drop all queued announcements, which may include the cluster's. The public pins are queued again at every start.
    await withReserve(home, () => clearTable(store.table('announcements')))
  }

  // Clear the DHT's rows on a switch to the open network. Both networks use the same rows, so even a hub, which has no
  // content, would otherwise pass on its cluster's CIDs.
  const isSwitch = isOpen && !(await wasLastRunOpen(deps))
  if (withholds || isSwitch) {
    for (const prefix of dhtPrefixes) await withReserve(home, () => clearTable(prefixed(store.table('libp2p'), prefix)))
  }

  // The links and pins that have ended in private have left no marks (served/marks.ts).
  if (isSwitch && !store.isEmpty) await withReserve(home, () => store.gc({ keepsFetched: true }))

  if (notedNetwork(store) !== network) {
    const row = { put: networkRow, value: Buffer.from(network) }
    await store.table('home').write([row]).catch(logged(log, 'note the network of this peer'))
  }

  return { withholds }
}

/** Extends a join or leave, which may clear the member list while the members' content stays in the store. */
export function withFormerMembers(store: Stored, change: Change): Change {
  if (!knowsOthers(store)) return change

  // Only the presence of a row matters, so its key and value are arbitrary.
  const markerRows: [string, string][] = [['any', Buffer.of(1).toString('base64')]]
  return { ...change, tables: { ...change.tables, [formerMembersTable]: markerRows } }
}

/** Whether the stored member list has more than this machine. Members that have left or were forgotten count too. */
export function knowsOthers(store: Stored): boolean {
  // Each member has one row under `entry/`. '0' is the character after '/'.
  const firstEntries = [...store.table(clusterTables.members).range({ from: 'entry/', to: 'entry0', limit: 2 })]
  return firstEntries.length > 1
}

function obstacleIn(store: Stored): string | undefined {
  if (hasHadMembers(store)) return 'has been in a cluster with other members'
  if (hasFolders(store)) return 'has folders, or still stores removed ones'

  return undefined
}

function hasHadMembers(store: Stored): boolean {
  if (knowsOthers(store) || hasRows(store.table(formerMembersTable))) return true

  // Of a cluster that this machine left before 0.6.0, only the log of copies remains. It shows other members if
  // it names more than one machine, or if this machine gave up a copy because others had proven theirs.
  const entries = store.pins.log.entries()
  const holders = entries.flatMap(({ holder, provers }) => (holder ? [holder, ...provers] : provers))
  const hasHandedOff = entries.some(({ event, reason }) => event === 'copy' && reason === 'proven')

  return hasHandedOff || new Set(holders).size > 1
}

function hasRemovedPins(store: Stored): boolean {
  return localRecords(store.table(clusterTables.records), pinPrefix).some((record) => {
    const pin = pinOf(record)
    return pin !== undefined && isTrash(pin)
  })
}

function hasFolders(store: Stored): boolean {
  const folders = store.table('folders')
  if ([openRows, closedRows, withdrawnFolders].some((rowsOf) => rowsOf(folders).length > 0)) return true
  if (locallyDefined(store.table(clusterTables.records)).length > 0) return true

  // The records of private folders are stored in the members' table, below `vaultPrefix`.
  const privateDefinitions = `${vaultPrefix}records/${indexRow('folder/')}`
  if (hasRows(prefixed(store.table(clusterTables.members), privateDefinitions))) return true

  return store.pins.names('').some(isFolderRoot)
}

/** Whether a garbage collection root belongs to a folder, including a removed one whose content is still retained. */
function isFolderRoot(name: string): boolean {
  if (name.startsWith('folder') || name.startsWith(vaultPrefix)) return true

  // A group of blocks belongs either to a large pin or to a folder.
  return name.includes(groupPrefix) && !name.includes(groupPrefix + pinSetPrefix)
}

/** Whether this home directory has run in the open network, or an earlier release has saved that setting. */
async function hasSwitchedAlready(deps: NetworkDeps): Promise<boolean> {
  if (await wasLastRunOpen(deps)) return true
  if (notedNetwork(deps.store)) return false

  return (await readSettings(deps.home)).network === 'open'
}

/** Whether the last run was in the open network, also by a flag that was not saved. */
async function wasLastRunOpen({ home, store }: NetworkDeps): Promise<boolean> {
  if (notedNetwork(store) === 'open') return true

  const identity = await home.readSecret('identity.key')

  return identity !== undefined && lastRanOpen(store.table('libp2p'), peerIdOf(identity))
}

function notedNetwork(store: Stored): string | undefined {
  const bytes = store.table('home').get(networkRow)

  return bytes && Buffer.from(bytes).toString()
}

function hasRows(table: Table): boolean {
  return [...table.range({ limit: 1 })].length > 0
}

// Tracks what users may have printed to recover private folders: a *recovery key* restores one folder, and a *kit*
// restores several from the addresses on it. Records without any secret say whether a recovery key was ever shown,
// and which addresses each kit has. Release 0.3.0 wrote no such records, so keys and kits without a record are assumed
// to be usable. A kit made with `preview` also has a record of whether its user has stored it.

import type { KitCreated } from '../../api/kits.ts'
import type { RiskFinding } from '../../api/risk.ts'
import type { Abortable } from '../../base/abort.ts'
import { logged } from '../../base/failures.ts'
import { isWanted, pinOf, prefixOfSet } from '../../content/pins/pin.ts'
import { withoutPeerId } from '../../core/address.ts'
import { Inconclusive } from '../../core/inconclusive.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { flag, list, type Message, message, peerId, row, text } from '../../core/shapes.ts'
import { decoded } from '../../folders/registry/definitions.ts'
import { kitsOpening } from '../../network/rights/kits.ts'
import { levelIn } from '../../network/rights/state.ts'
import type { Finding } from '../health/findings/causes.ts'
import { NodeError } from '../home/errors.ts'
import type { Online } from '../node/online.ts'
import { lostWithThis } from './drill.ts'

type Peer = Pick<Online, 'components' | 'host'>

const bounds = {
  bytesMax: limits.recordValueBytesMax,
  refuse: (what: string) => new NodeError('REQUEST_INVALID', what),
}
const flagFormat = message(flag, bounds)
const addressLists = message(
  list('holders', row('holder', { peerId, address: text('address', limits.recordValueBytesMax) }), 64),
  bounds,
)
const shownKey = (folder: string, peer: PeerId): string => `key-shown/${folder}/${peer}`
const addressesKey = (kit: string): string => `kit-addresses/${kit}`
const storedKey = (kit: string): string => `kit-stored/${kit}`

/**
 * Records whether a folder's recovery key was shown. Never throws, because the key must be shown even if the record
 * cannot be written.
 */
export async function noteKey({ components, log }: Online, folder: string, isShown: boolean): Promise<void> {
  await components.records
    .put(shownKey(folder, components.members.self), flagFormat.encode(isShown))
    .catch(logged(log, 'record that a recovery key was shown'))
}

export async function noteKit({ components, log }: Online, kit: string, holders: KitCreated['holders']): Promise<void> {
  await components.records
    .put(addressesKey(kit), addressLists.encode(holders))
    .catch(logged(log, 'record the state of a kit'))
}

export async function noteKitStored({ components }: Peer, kit: string, isStored: boolean): Promise<void> {
  await components.records.put(storedKey(kit), flagFormat.encode(isStored))
}

/** True if a kit was made with `preview` and has not been confirmed. Undefined if its record cannot be read. */
export async function isKitUnstored(online: Peer, kit: string, options: Abortable): Promise<boolean | undefined> {
  const flags = await readValues(online, storedKey(kit), flagFormat, options)
  if (!flags) return undefined

  // A kit that was made without `preview` has no such record.
  return flags.length > 0 && !flags.includes(true)
}

/** The concurrent values of a record: none if there is no such record. Undefined if it cannot be read. */
async function readValues<T>(
  { components: { ledger, members, records } }: Peer,
  key: string,
  format: Message<T>,
  { signal }: Abortable,
): Promise<T[] | undefined> {
  // A storage machine has no such records.
  if (ledger.roleOf(members.self) === 'storage') return []

  const found = await records.get(key, { signal }).catch(() => signal?.throwIfAborted())
  if (found instanceof Inconclusive) return undefined

  return found?.siblings.flatMap(({ value }) => (value ? decoded(format, value) : []))
}

/** The addresses at which a member is known to listen now, without its ID. */
export function addressesOf({ components: { members }, host: { network } }: Peer, peer: PeerId): string[] {
  const recorded = members.member(peer)?.addresses ?? []
  const live =
    peer === members.self ? network.addresses() : network.connected().find((link) => link.peer === peer)?.addresses

  return [...recorded, ...(live ?? [])].map(withoutPeerId)
}

/** Whether a person could open a private folder after losing the machines `targets`, which include all its readers. */
export async function recoverabilityOf(
  online: Peer,
  folder: string,
  { targets, signal }: Abortable & { targets: ReadonlySet<PeerId> },
): Promise<Pick<RiskFinding, 'severity' | 'kits' | 'paper'>> {
  const keyStates = (await readShownRecords(online, folder, { signal })).map(keyStateOf)
  const { reaching, unrecorded, storedCount, hasUnreadRecord } = await storedKitsOf(online, folder, { targets, signal })
  const kits = [...reaching, ...unrecorded]

  // From the best case to the worst: known to be usable, unknown, assumed to be usable, and lost.
  const usable = { severity: 'access', ...(kits.length > 0 && { kits }) } as const
  if (reaching.length > 0 || keyStates.includes('shown')) return usable
  if (hasUnreadRecord || keyStates.includes('unreadable')) return { severity: 'unknown' }
  if (kits.length > 0 || keyStates.includes('unrecorded')) return { ...usable, paper: 'unrecorded' }

  return { severity: 'loss', paper: storedCount > 0 ? 'outdated' : 'unprinted' }
}

/** What one machine's record says about its recovery key. `flags` is the result of `readValues`. */
function keyStateOf(flags: boolean[] | undefined): 'unreadable' | 'unrecorded' | 'shown' | 'not shown' {
  if (!flags) return 'unreadable'
  if (flags.length === 0) return 'unrecorded'
  return flags.includes(true) ? 'shown' : 'not shown'
}

/** For each machine that has a recovery key of the folder and still reads it, its record of whether it was shown. */
function readShownRecords(online: Peer, folder: string, options: Abortable): Promise<(boolean[] | undefined)[]> {
  const { state } = online.components.ledger
  const owners = [...new Set(state.folders.get(folder)?.recovery.values())]
  const readers = owners.filter((peer) => levelIn(state, folder, peer) !== 'none')

  return Promise.all(readers.map((peer) => readValues(online, shownKey(folder, peer), flagFormat, options)))
}

/** The kits that open a folder, and that their user has stored. */
interface StoredKits {
  storedCount: number
  /** The IDs of those that have an address of a surviving machine. */
  reaching: string[]
  /** The IDs of those whose addresses are not known. */
  unrecorded: string[]
  hasUnreadRecord: boolean
}

async function storedKitsOf(
  online: Peer,
  folder: string,
  { targets, signal }: Abortable & { targets: ReadonlySet<PeerId> },
): Promise<StoredKits> {
  const leadsToSurvivor = survivorTest(online, targets)
  const kitsWithKey = kitsOpening(online.components.ledger.state, folder)

  // Leave out the kits that were not stored (true), and those of which that is unknown (undefined).
  const unstoredFlags = await Promise.all(kitsWithKey.map((id) => isKitUnstored(online, id, { signal })))
  const storedIds = kitsWithKey.filter((_, at) => unstoredFlags[at] === false)

  const kits = await Promise.all(
    storedIds.map(async (id) => ({ id, lists: await readValues(online, addressesKey(id), addressLists, { signal }) })),
  )

  return {
    storedCount: kits.length,
    reaching: kits.filter(({ lists = [] }) => lists.flat().some(leadsToSurvivor)).map(({ id }) => id),
    unrecorded: kits.filter(({ lists = [] }) => lists.length === 0).map(({ id }) => id),
    hasUnreadRecord: unstoredFlags.includes(undefined) || kits.some(({ lists }) => lists === undefined),
  }
}

/** Returns a test of whether an address on a kit would still reach a machine after the loss of `targets`. */
function survivorTest(online: Peer, targets: ReadonlySet<PeerId>): (holder: KitCreated['holders'][number]) => boolean {
  const { members } = online.components
  const connected = new Set([members.self, ...online.host.network.connected().map(({ peer }) => peer)])

  return ({ peerId: peer, address }) => {
    const state = members.member(peer)?.state ?? 'left'
    if (targets.has(peer) || state === 'left') return false

    // The current addresses of an offline machine are unknown, so assume that the kit's address still works.
    return !connected.has(peer) || addressesOf(online, peer).includes(address)
  }
}

type PeerWithFolders = Peer & Pick<Online, 'folders' | 'machines'>
type PaperFinding = Finding<'kitOutdated' | 'keyUnprinted'>

/** An assumed loss of machines that leaves a folder without a reader. */
interface ReaderLoss {
  /** The folder's ID. */
  id: string
  readers: PeerId[]
  lost: readonly PeerId[]
}

/** The private folders that nobody could open after the loss of their only reader, or of this machine's zone. */
export async function paperFindings(online: PeerWithFolders, { signal }: Abortable): Promise<Finding[]> {
  const { ledger, members } = online.components
  const presentPeers = members
    .members()
    .filter(({ state }) => state !== 'left')
    .map(({ peer }) => peer)
  const lostTogether = lostWithThis(online)
  const findings: PaperFinding[] = []
  let isInDoubt = false

  for (const id of ledger.state.folders.keys()) {
    const readers = presentPeers.filter((peer) => levelIn(ledger.state, id, peer) !== 'none')
    if (readers.length === 0) continue

    // Assume the loss of this zone if it has all readers, and otherwise that of one reader.
    const areAllLostTogether = readers.every((peer) => lostTogether.includes(peer))
    const lost = areAllLostTogether ? lostTogether : readers.slice(0, 1)

    // Skip the folder if no machine would survive: the lack of copies is then the more important finding.
    if (lost.length >= presentPeers.length) continue
    const leavesNoReader = ledger.soleReaderOf(...lost).includes(id)
    if (!leavesNoReader) continue

    const { paper, severity } = await recoverabilityOf(online, id, { targets: new Set(lost), signal })
    if (severity === 'unknown') isInDoubt = true
    if (severity !== 'loss') continue

    const finding = await findingFor(online, { id, readers, lost }, { isOutdated: paper === 'outdated', signal })
    if (finding) findings.push(finding)
  }

  // The loss of one machine is likelier, so it comes first.
  findings.sort((a, b) => Number(a.loss === 'zone') - Number(b.loss === 'zone'))
  if (!isInDoubt) return findings

  return [...findings, { cause: 'doubt', doubt: 'records', unreached: [] }]
}

/** The finding for a folder that nobody could open after the loss. Undefined if this machine should not report it. */
async function findingFor(
  online: PeerWithFolders,
  { id, readers, lost }: ReaderLoss,
  { isOutdated, signal }: Abortable & { isOutdated: boolean },
): Promise<PaperFinding | undefined> {
  // Only a reader reports an outdated kit, because it may know addresses of a holder that this machine does not.
  const isReader = readers.includes(online.components.members.self)
  if (isOutdated && !isReader) return undefined

  const openName = online.folders?.all().find(({ options }) => options.id === id)?.options.name
  const folder = isReader ? (openName ?? online.components.keys.nameOf(id)) : undefined
  // A folder that is not open here may have been removed.
  if (openName === undefined && !(await isKept(online, id, { signal }))) return undefined

  // A machine that cannot read the folder names one of its readers instead of the folder.
  const reader = isReader ? undefined : withName(online, readers[0]!)
  if (isOutdated) return { cause: 'kitOutdated', folder, reader, loss: extentOf(lost) }
  return { cause: 'keyUnprinted', folder, reader, loss: extentOf(readers) }
}

function withName({ machines }: PeerWithFolders, peer: PeerId): { peer: PeerId; name: string } {
  return { peer, name: machines.names.get(peer) ?? peer }
}

function extentOf(lost: readonly PeerId[]): 'zone' | 'machine' {
  return lost.length > 1 ? 'zone' : 'machine'
}

/**
 * Whether the cluster may still keep the folder's content. The ledger cannot show that: it also lists removed folders.
 */
async function isKept({ components }: Peer, id: string, { signal }: Abortable): Promise<boolean> {
  const groups = await components.vault()?.records.list(prefixOfSet(id), { signal })
  if (groups instanceof Inconclusive) return true

  return groups?.entries.flatMap((record) => pinOf(record) ?? []).some(isWanted) === true
}

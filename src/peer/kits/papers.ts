// Tracks what users may have printed to recover private folders: a *recovery key* restores one folder, and a *kit*
// restores several from the addresses on it. Records without any secret say whether a recovery key was ever shown,
// and which addresses each kit has. Release 0.3.0 wrote no such records, so keys and kits without a record are assumed
// to be usable. A kit made with `preview` also has a record of whether its user has stored it.

import type { KitCreated } from '../../api/kits.ts'
import type { Abortable } from '../../base/abort.ts'
import { logged } from '../../base/failures.ts'
import { withoutPeerId } from '../../core/address.ts'
import { Inconclusive } from '../../core/inconclusive.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { flag, list, type Message, message, peerId, row, text } from '../../core/shapes.ts'
import { decoded } from '../../folders/registry/definitions.ts'
import { levelIn } from '../../network/rights/state.ts'
import { NodeError } from '../home/errors.ts'
import type { Online } from '../node/online.ts'

export type Peer = Pick<Online, 'components' | 'host'>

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

/** What one machine's record says about its recovery key. `flags` is the result of `readValues`. */
export function keyStateOf(flags: boolean[] | undefined): 'unreadable' | 'unrecorded' | 'shown' | 'not shown' {
  if (!flags) return 'unreadable'
  if (flags.length === 0) return 'unrecorded'
  return flags.includes(true) ? 'shown' : 'not shown'
}

/** For each machine that has a recovery key of the folder and still reads it, its record of whether it was shown. */
export function readShownRecords(online: Peer, folder: string, options: Abortable): Promise<(boolean[] | undefined)[]> {
  const { state } = online.components.ledger
  const owners = [...new Set(state.folders.get(folder)?.recovery.values())]
  const readers = owners.filter((peer) => levelIn(state, folder, peer) !== 'none')

  return Promise.all(readers.map((peer) => readValues(online, shownKey(folder, peer), flagFormat, options)))
}

/** The lists of addresses recorded for a kit: none if it has no record. Undefined if the record cannot be read. */
export function readKitAddresses(online: Peer, kit: string, options: Abortable) {
  return readValues(online, addressesKey(kit), addressLists, options)
}

// Judges whether a person could still open a private folder after losing all machines that read it. That takes a
// recovery key that was shown, or a stored kit with the address of a surviving machine (papers.ts records both).
import type { KitCreated } from '../../api/kits.ts'
import type { RiskFinding } from '../../api/risk.ts'
import type { Abortable } from '../../base/abort.ts'
import type { PeerId } from '../../core/peer.ts'
import { kitsOpening } from '../../network/rights/kits.ts'
import { addressesOf, isKitUnstored, keyStateOf, type Peer, readKitAddresses, readShownRecords } from './papers.ts'

/**
 * `targets` are the lost machines. The severity is `access` if a key or kit would restore the folder, `loss` if none
 * would, and `unknown` if a record that decides this cannot be read.
 */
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

  // Each answer is undefined if the kit's record cannot be read. Such a kit does not count as stored.
  const isUnstored = await Promise.all(kitsWithKey.map((id) => isKitUnstored(online, id, { signal })))
  const storedIds = kitsWithKey.filter((_, at) => isUnstored[at] === false)

  const kits = await Promise.all(
    storedIds.map(async (id) => ({ id, addressLists: await readKitAddresses(online, id, { signal }) })),
  )

  const reaching: string[] = []
  const unrecorded: string[] = []
  let hasUnreadRecord = isUnstored.includes(undefined)
  for (const { id, addressLists } of kits) {
    if (!addressLists) hasUnreadRecord = true

    if (!addressLists || addressLists.length === 0) unrecorded.push(id)
    else if (addressLists.flat().some(leadsToSurvivor)) reaching.push(id)
  }

  return { storedCount: kits.length, reaching, unrecorded, hasUnreadRecord }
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

// Refuses to change a machine's role, let it leave or forget it, where that would remove the last admin, a private
// folder's only reader, or the only copy of some content or records.

import * as commands from '../../../advice/commands.ts'
import { option } from '../../../advice/option.ts'
import type { Abortable } from '../../../base/abort.ts'
import { advise, type Sentence } from '../../../base/suggestions.ts'
import { groupPrefix, type Pin, pinOf, pinPrefix } from '../../../content/pins/pin.ts'
import { CoreError } from '../../../core/block.ts'
import { acceptPartial, Inconclusive, pagesBelow } from '../../../core/inconclusive.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Role } from '../../../core/rights.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import type { Components } from '../assemble.ts'

type Cluster = Pick<Components, 'members' | 'ledger' | 'records' | 'pins'> & { folders: AllFolders | undefined }
type Readers = Pick<Cluster, 'ledger' | 'folders'>

const refused = (sentence: Sentence): CoreError => new CoreError('ROLE_REFUSED', sentence)

/** Throws ROLE_REFUSED. */
export async function requireMayLeave(cluster: Readers & Pick<Cluster, 'members'>, options: Abortable): Promise<void> {
  const { members, ledger } = cluster
  const hasOthers = members.members().some(({ peer, state }) => peer !== members.self && state !== 'left')

  if (ledger.hasRoles && hasOthers) requireOtherAdmin(cluster, members.self)
  await requireOtherReaders(cluster, members.self, options)
}

/** Throws ROLE_REFUSED if `peer` is a private folder's only reader: once forgotten, it cannot return with its keys. */
export async function requireMayBeForgotten(cluster: Readers, peer: PeerId, options: Abortable): Promise<void> {
  if ((await countSoleReads(cluster, peer, options)) === 0) return

  throw refused(
    advise`${peer} is the only reader of a private folder, which would then open only with its recovery key or a recovery kit; if that machine is lost for good, add ${option('acceptLoss')}`,
  )
}

/** `copies`: how many members store each record. Throws ROLE_REFUSED. */
export async function requireMayBecome(
  cluster: Cluster,
  { peer, role, copies }: { peer: PeerId; role: Role; copies: number },
  options: Abortable,
): Promise<void> {
  const { members, ledger } = cluster
  if (role !== 'admin') requireOtherAdmin(cluster, peer)

  const becomesStorage = role === 'storage' && ledger.roleOf(peer) !== 'storage'
  if (!becomesStorage) return

  if (peer === members.self)
    throw refused(
      'a machine cannot make itself a storage machine, since it would know the new secret; use another admin',
    )

  await requireOtherReaders(cluster, peer, options)
  await requireOtherHolders(cluster, peer, copies, options)
}

/** Throws if `peer` is the last admin. An admin that has never connected, or is leaving, does not count. */
function requireOtherAdmin({ members, ledger }: Pick<Cluster, 'members' | 'ledger'>, peer: PeerId): void {
  if (ledger.roleOf(peer) !== 'admin') return

  const admins = members
    .members()
    .filter((member) => member.state === 'joined' && ledger.roleOf(member.peer) === 'admin')
  if (admins.some((admin) => admin.peer !== peer)) return

  throw refused(
    advise`${peer} is the last admin; make another machine an admin first with '${commands.role('MACHINE', 'admin')}'`,
  )
}

/**
 * Counts the private folders that only `peer` reads. A removed folder is left out only if this machine has its keys,
 * because the record of the removal is encrypted.
 */
export async function countSoleReads({ ledger, folders }: Readers, peer: PeerId, options: Abortable): Promise<number> {
  const soleReadIds = new Set(ledger.soleReaderOf(peer))
  const foldersWithKeys = (await folders?.private.current()) ?? []

  for (const folder of foldersWithKeys) {
    if (!soleReadIds.has(folder.id)) continue

    const definition = await folder.records.find(folder.name, options)
    if (definition === 'unreached') continue

    // An interrupted recovery can leave this machine with keys for a folder that was never created: the folder has no
    // definition, and nothing is open under those keys.
    const isAbandoned = definition === undefined && peer === folder.self && folder.folders.all().length === 0
    const isRemoved = definition?.isEnded
    if (isAbandoned || isRemoved) soleReadIds.delete(folder.id)
  }

  return soleReadIds.size
}

async function requireOtherReaders(cluster: Readers, peer: PeerId, options: Abortable): Promise<void> {
  const count = await countSoleReads(cluster, peer, options)
  if (count === 0) return

  const folders = count === 1 ? 'a private folder' : `${count} private folders`
  throw refused(
    advise`${peer} is the only reader of ${folders}; run '${commands.folderGrant('NAME', 'MACHINE')}' there first`,
  )
}

/** Throws if `peer`, which is to become a storage machine, has the only copy of a record, pin or group. */
async function requireOtherHolders(cluster: Cluster, peer: PeerId, copies: number, options: Abortable): Promise<void> {
  const { members, ledger, records } = cluster
  const others = members
    .members()
    .filter((member) => member.peer !== peer && member.state === 'joined' && ledger.roleOf(member.peer) !== 'storage')

  // How many other members store each record.
  const otherOwnerCount = Math.min(copies - 1, others.filter(({ capacity }) => capacity > 0).length)
  const storesRecords = (members.member(peer)?.capacity ?? 0) > 0
  if (otherOwnerCount === 0 && storesRecords)
    throw onlyCopy(`${peer} is the only machine that stores some records of names, pins and folders`)

  // Only copies on machines that are online can replace the copy on `peer`.
  const alive = others.filter(({ liveness }) => liveness === 'alive')
  const onlinePeers = new Set(alive.map((member) => member.peer))

  for (const prefix of [pinPrefix, groupPrefix]) {
    for await (const listing of pagesBelow(records, prefix, options)) {
      const { entries, unreached } = acceptPartial(listing)
      // Each record has `otherOwnerCount + 1` owners. If that many members are silent, they may be all its owners.
      const mayLackRecords = listing instanceof Inconclusive || unreached.length > otherOwnerCount
      if (mayLackRecords)
        throw refused(`cannot check what only ${peer} holds without an answer from ${unreached.join(', ')}`)

      await requireProvenElsewhere(cluster, entries, { peer, onlinePeers }, options)
    }
  }
}

/** Throws unless each pin or group that `peer` may hold has a proven copy on one of `onlinePeers`. */
async function requireProvenElsewhere(
  { pins }: Cluster,
  entries: readonly Parameters<typeof pinOf>[0][],
  { peer, onlinePeers }: { peer: PeerId; onlinePeers: ReadonlySet<PeerId> },
  options: Abortable,
): Promise<void> {
  for (const entry of entries) {
    const pin = pinOf(entry)
    if (!pin || !isOnlyHolder(pin, peer, onlinePeers)) continue

    // The record names no other proven copy. Ask for the current proofs before refusing.
    const proven = await pins.provenHolders(entry.key, options)
    if (!proven.some((holder) => onlinePeers.has(holder)))
      throw onlyCopy(`${peer} is the only holder of ${describe(pin)}: no other online machine has a proven copy`)
  }
}

function onlyCopy(sentence: string): CoreError {
  return refused(
    advise`${sentence}; give another member room for a copy, or run '${commands.leave()}' there and invite it as a storage machine`,
  )
}

function isOnlyHolder(
  { set, pinRequests, holders, proven = [] }: Pin,
  peer: PeerId,
  others: ReadonlySet<PeerId>,
): boolean {
  // A pin with a `set` is stored as groups, which have records of their own. One without requests has been removed.
  if (set || pinRequests.length === 0) return false

  const mayHold = holders.includes(peer) || proven.includes(peer) || pinRequests.some(({ by }) => by === peer)
  const isProvenElsewhere = proven.some((holder) => others.has(holder))

  return mayHold && !isProvenElsewhere
}

function describe({ group, label, cid }: Pin): string {
  return group ? 'a part of a folder or large pin' : (label?.name ?? cid)
}

// A recovery kit is a printed page that restores private folders. It gets new folder keys only through its sponsors,
// the machines that created or confirmed it. This file finds the kits that need a new confirmation, and the folders,
// recovery keys and kits affected by excluding a machine. The ledger has the readers and keys of folders. Without roles
// it does not record forgotten machines, so the member list is consulted too. There is no I/O here.
import type { Rotated } from '../../api/cluster.ts'
import type { PeerId } from '../../core/peer.ts'
import { foldersAwaiting, isOrphaned, kitIdOf } from '../../network/rights/kits.ts'
import { type Kit, levelIn } from '../../network/rights/state.ts'
import type { Components } from './assemble.ts'

type Parts = Pick<Components, 'ledger' | 'members'>

export function goneFrom({ members }: Parts): (peer: PeerId) => boolean {
  return (peer) => members.isForgotten(peer) || members.member(peer)?.state === 'left'
}

/** The IDs of the folders whose keys the kit gets only after a new confirmation. */
export function awaited(parts: Parts, kit: Kit): string[] {
  const { ledger } = parts
  return foldersAwaiting({ state: ledger.state, statements: ledger.all() }, kit, goneFrom(parts))
}

export function isUnconfirmed(parts: Parts, kit: Kit): boolean {
  const hasNoSponsor = isOrphaned(parts.ledger.state, kit, goneFrom(parts))
  return !kit.isRevoked && (hasNoSponsor || awaited(parts, kit).length > 0)
}

/** The folders that this machine reads and for which the kit still needs confirmation. */
export function awaitedHere(parts: Parts, kit: Kit): string[] {
  return awaited(parts, kit).filter((folder) => levelIn(parts.ledger.state, folder, parts.members.self) !== 'none')
}

/** The private folders that the excluded machines could read, and the kits they sponsored that now need confirming. */
export function affectedBy(components: Components, excluded: readonly PeerId[]): Pick<Rotated, 'folders' | 'kits'> {
  const folders = foldersReadBy(components, excluded)
  const kits = kitsToConfirm(components, excluded)

  return { ...(folders.length > 0 && { folders }), ...(kits.length > 0 && { kits }) }
}

function foldersReadBy({ ledger, keys }: Components, excluded: readonly PeerId[]): NonNullable<Rotated['folders']> {
  const folders: NonNullable<Rotated['folders']> = []

  for (const [id, { readers, recovery }] of ledger.state.folders) {
    const formerReaders = excluded.filter((peer) => (readers.get(peer)?.level ?? 'none') !== 'none')
    if (formerReaders.length === 0) continue

    const name = keys.nameOf(id)
    const recoveryKeys = formerReaders.filter((peer) => recovery.values().some((owner) => owner === peer))
    const stillReads = (peer: PeerId): boolean => !excluded.includes(peer) && levelIn(ledger.state, id, peer) !== 'none'

    folders.push({
      id,
      ...(name !== undefined && { name }),
      recoveryKeys,
      readers: [...readers.keys()].filter(stillReads),
    })
  }

  return folders
}

function kitsToConfirm(components: Components, excluded: readonly PeerId[]): string[] {
  const kits: string[] = []

  for (const [statement, kit] of components.ledger.state.kits) {
    const hasLostSponsor = kit.sponsors.some((peer) => excluded.includes(peer))
    if (hasLostSponsor && isUnconfirmed(components, kit)) kits.push(kitIdOf(statement))
  }

  return kits
}

// Warns about private folders that nobody could open after the loss of a machine or a zone, because no recovery key or
// kit was printed for them, or because the addresses on their kits lead to no surviving machine.
import type { Abortable } from '../../base/abort.ts'
import { isWanted, pinOf, prefixOfSet } from '../../content/pins/pin.ts'
import { Inconclusive } from '../../core/inconclusive.ts'
import type { PeerId } from '../../core/peer.ts'
import { levelIn } from '../../network/rights/state.ts'
import type { Finding } from '../findings/causes.ts'
import type { Online } from '../node/online.ts'
import { lostWithThis } from './drill.ts'
import type { Peer } from './papers.ts'
import { recoverabilityOf } from './recoverability.ts'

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

    // Assume the loss of this zone if it has all readers. Otherwise assume that of one reader, which matters only if no
    // other remains.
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

// Finds the access keys, links and publications that reach into a folder, and so are affected if it is made private.
// A link has a REF, the text that says what it shows (such as `photos/2024`), and `shown`, the CID of that content.
import type { CID } from 'multiformats/cid'
import type { Affected, Converted } from '../../../api/folder-conversion.ts'
import type { PeerKeys } from '../../../api/operations.ts'
import { keyOfBlock } from '../../../core/block.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import type { PeerId } from '../../../core/peer.ts'
import { walkBlocks } from '../../../core/walk.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { AccessDeps } from '../../kits/recovery-keys.ts'
import { linksAt, type PlainLink } from '../../node/link-lists.ts'
import type { OnlineDeps } from '../../node/online.ts'
import { listRecords, publicationOf } from '../../public/publishing/record.ts'
import { plainLinks } from '../../sharing/links/plain-links.ts'

export interface AffectedDeps extends AccessDeps, Pick<OnlineDeps, 'store' | 'linksOf'> {
  keys: Pick<PeerKeys, 'list'>
}

/** `unasked` are the members that gave no answer, so that their links are unknown. */
export async function affectedBy(
  deps: AffectedDeps,
  folder: OpenFolder,
  members: readonly PeerId[],
  signal: AbortSignal,
): Promise<Pick<Converted, 'affected' | 'unasked'>> {
  const { components, linkLists } = deps.needOnline()
  const { name } = folder.options

  // An access key without a list of folders reaches all of them.
  const allKeys = await Array.fromAsync(deps.keys.list({ signal }))
  const keys = allKeys.filter(({ folders }) => folders?.includes(name) ?? true).map(affectedKey)

  // Each member stores its own links, so all are asked. The answer is undefined for one that cannot be reached.
  const ask = async (peer: PeerId): Promise<readonly PlainLink[] | undefined> => {
    if (peer === folder.self) return plainLinks(deps)
    return components.pins.pool.groups.isAway(peer) ? undefined : await linksAt(linkLists, peer, { signal })
  }
  const answers = await Promise.all(members.map(ask))
  const { memberLinks, unasked } = combineAnswers(members, answers)
  const links = (await linksInto(deps, folder, memberLinks, signal)).map(affectedLink)

  // A publication exposes content like a link does.
  const records = acceptPartial(await listRecords(components.records, { signal }))
  const published = records.flatMap((found) => publicationOf(found, components.ledger) ?? [])
  const publishedLinks = published.map(({ ref, cid }) => ({ ref, shown: cid }))
  const exposing = await linksInto(deps, folder, publishedLinks, signal)
  const publications = exposing.map(({ shown }): Affected => ({ kind: 'publication', name: shown.toString() }))

  return { affected: [...keys, ...links, ...publications], unasked }
}

/** `answers` has each member's links, in the order of `members`. */
function combineAnswers(members: readonly PeerId[], answers: readonly (readonly PlainLink[] | undefined)[]) {
  const memberLinks: (PlainLink & { peerId: PeerId })[] = []
  const unasked: PeerId[] = []

  for (const [index, peerId] of members.entries()) {
    const links = answers[index]
    if (!links) unasked.push(peerId)
    for (const link of links ?? []) memberLinks.push({ ...link, peerId })
  }
  return { memberLinks, unasked }
}

function affectedKey({ device, name }: { device?: unknown; name: string }): Affected {
  return { kind: device ? 'device' : 'key', name }
}

/** `shown` is the CID that a link gives away. An upload link has none. */
function affectedLink({ ref, shown, peerId }: PlainLink & { peerId: PeerId }): Affected {
  return { kind: shown ? 'link' : 'upload link', name: ref, peerId }
}

/** The links whose REF is in the folder, and the links that expose some of its content under another REF. */
async function linksInto<T extends PlainLink>(
  { store, linksOf, clock, random }: AffectedDeps,
  { options, state }: OpenFolder,
  links: readonly T[],
  signal: AbortSignal,
): Promise<T[]> {
  const hasRefInFolder = ({ ref }: T): boolean => `${ref.normalize('NFC')}/`.startsWith(`${options.name}/`)

  const sought = new Set<string>()
  for (const link of links) {
    if (link.shown && !hasRefInFolder(link)) sought.add(keyOfBlock(link.shown))
  }

  // Search the folder's blocks for the content of the other links.
  const found = new Set<string>()
  if (state.cid && sought.size > 0) {
    const deps = { readable: store.readable, linksOf, clock, random }
    const noteIfSought = (cid: CID): undefined => {
      const key = keyOfBlock(cid)
      if (sought.has(key)) found.add(key)
    }
    await walkBlocks(deps, state.cid, noteIfSought, { signal })
  }

  return links.filter((link) => hasRefInFolder(link) || (link.shown && found.has(keyOfBlock(link.shown))))
}

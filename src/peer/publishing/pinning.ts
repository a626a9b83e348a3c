// Resolves the argument of `publish` (a REF: a CID, a name or a path in a folder) to a fixed CID, checks that all its
// content may be public, and pins it. A *plain* folder is one that is not private.
import type { CID } from 'multiformats/cid'
import type { LongOptions } from '../../api/operation.ts'
import { resolvePath } from '../../content/files/read/resolve.ts'
import { publicationTag } from '../../content/pins/pin.ts'
import { type Block, impliedBytes, isPrivateBlock } from '../../core/block.ts'
import type { BlockReader, BlockStore } from '../../core/ports.ts'
import type { Online } from '../node/online.ts'
import { defaultLabelOf, type PinningDeps, pinContent } from '../operations/pins.ts'
import type { Reading, Resolved } from '../operations/reading.ts'
import type { NameResolvers } from '../operations/refs.ts'
import { privateContent, publicLinks, storedContents } from './contents.ts'

export interface PublicPinDeps {
  store: BlockStore
  reading: Reading
  pinning: () => PinningDeps
  needOnline: () => Online
}

/** Throws REQUEST_INVALID for private content and for a folder's history. */
export async function pinForPublishing(deps: PublicPinDeps, ref: string, options: LongOptions): Promise<CID> {
  const { folders } = deps.needOnline()
  const { resolved, isInPlainFolderOrPin } = await resolveOrigin(deps, ref, options)

  // A folder that was made private can leave unencrypted blocks behind, which must not be published either.
  const isInPrivateFolder = (cid: CID): boolean => {
    // A plain folder or a pin may rightly have the same file as a private folder.
    if (isInPlainFolderOrPin) return false
    // A CID that implies its bytes has nothing more to reveal.
    if (impliedBytes(cid)) return false
    return Boolean(folders?.privateWith(cid))
  }

  const requirePublic = (cid: CID): CID => {
    if (isInPrivateFolder(cid) || isPrivateBlock(cid)) throw privateContent(`${cid}`)
    return cid
  }

  return await deps.reading.run(ref, 'publish', { ...options, resolved }, async (content, _resolved, signal) => {
    // Check each CID before it is fetched, which would reveal it to other members.
    const reader: BlockReader = { get: async (cid, getOptions) => await content.get(requirePublic(cid), getOptions) }
    const linksOf = (block: Block): CID[] => publicLinks(block).map(requirePublic)

    const { cid } = await resolvePath(reader, resolved, { signal })
    await content.fetchDag(requirePublic(cid), { signal, linksOf, copiesReferences: true })

    const { storedBytes: dagBytes } = await storedContents(deps.store, cid, { signal })
    await pinContent(deps.pinning(), cid, { label: defaultLabelOf(ref) }, { dagBytes, tag: publicationTag, signal })
    return cid
  })
}

/** Resolves the REF, and finds out where it starts. Throws if its root is private. */
async function resolveOrigin(
  { reading, needOnline }: PublicPinDeps,
  ref: string,
  { signal }: LongOptions,
): Promise<{ resolved: Resolved; isInPlainFolderOrPin: boolean }> {
  // `restrict` lets a caller replace the resolvers. This one restricts nothing, and only notes which folder was found.
  let folderRoot: CID | undefined
  const recordingFolderRoot = (resolvers: NameResolvers): NameResolvers => ({
    ...resolvers,
    async folder(name, options) {
      folderRoot = await resolvers.folder?.(name, options)
      return folderRoot
    },
  })

  // `isLasting` refuses a match if an offline member may have a better one, since the result will be pinned.
  const resolved = await reading.resolve(ref, { isLasting: true, restrict: recordingFolderRoot, signal })
  const privateFolder = resolved.space
  if (privateFolder || isPrivateBlock(resolved.root)) throw privateContent(`'${ref}'`)
  if (folderRoot?.equals(resolved.root)) return { resolved, isInPlainFolderOrPin: true }

  const { ids: pinRequestIds } = await needOnline().components.pins.requestsOf(resolved.root, { signal })
  return { resolved, isInPlainFolderOrPin: pinRequestIds.length > 0 }
}

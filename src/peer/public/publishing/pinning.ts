// Resolves the argument of `publish` (a REF or a local path) to a fixed CID through the gate, checks that all its
// content may be public, and pins it. A *plain* folder is one that is not private.

import type { CID } from 'multiformats/cid'
import { option } from '../../../advice/option.ts'
import type { Contents } from '../../../api/contents.ts'
import type { PublishOptions } from '../../../api/publishing.ts'
import type { Abortable } from '../../../base/abort.ts'
import { advise } from '../../../base/suggestions.ts'
import { publicationTag } from '../../../content/pins/pin.ts'
import { type Block, impliedBytes, isPrivateBlock } from '../../../core/block.ts'
import type { BlockReader, BlockStore } from '../../../core/ports.ts'
import { counted } from '../../../core/units.ts'
import { defaultLabelOf } from '../../ground/pins/pin-request.ts'
import type { PinningDeps } from '../../ground/pins/pinning-deps.ts'
import { pinContent } from '../../ground/pins/pins.ts'
import { NodeError } from '../../home/errors.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'
import type { SharingGate } from '../../sharing/gate/gate.ts'
import { denyInVersion } from '../deny/later-versions.ts'
import { denyInNamesAt } from '../deny/name-versions.ts'
import { privateContent, publicLinks, storedContents } from './contents.ts'

export interface PublicPinDeps extends Pick<OnlineDeps, 'clock' | 'log'> {
  store: BlockStore
  gate: Pick<SharingGate, 'admit' | 'read'>
  pinning: () => PinningDeps
  needOnline: () => Online
}

interface Pinned {
  cid: CID
  /** The argument as a REF. A local path would tell the members, and mean nothing to them. */
  ref: string
  contents: Contents | undefined
}

/** With `dryRun` it pins nothing. Throws REQUEST_INVALID for private content, a folder's history and hidden names. */
export async function pinForPublishing(deps: PublicPinDeps, given: string, options: PublishOptions): Promise<Pinned> {
  const { cwd, hidden, linked, dryRun, ifCid, signal, onProgress } = options
  const terms = { cwd, hidden, snapshot: 'as add', signal, onProgress } as const
  using argument = await deps.gate.admit(given, terms)
  const { ref } = argument

  return await deps.gate.read(argument, { signal, onProgress }, async (passage) => {
    const { content, resolved, signal } = passage
    const privateFolder = resolved.space
    if (privateFolder || isPrivateBlock(resolved.root)) throw privateContent(`'${given}'`)

    // A plain folder, a pin or a local path may rightly have the same file as a private folder.
    const isSnapshot = argument.omissions !== undefined
    const isPlain = passage.isInFolder || isSnapshot || (await isPinned(deps, resolved.root, { signal }))
    const requirePublic = publicCheck(deps, { isPlain })

    // Check each CID before it is fetched, which would reveal it to other members.
    const reader: BlockReader = { get: async (cid, getOptions) => await content.get(requirePublic(cid), getOptions) }
    const linksOf = (block: Block): CID[] => publicLinks(block).map(requirePublic)

    const { cid, type, describe } = await passage.select({ reader, dropsHidden: !hidden, linked })
    if (ifCid !== undefined && ifCid !== cid.toString())
      throw new NodeError('REQUEST_INVALID', `'${given}' has changed since it was listed, so nothing was published`)

    await content.fetchDag(requirePublic(cid), { signal, linksOf, copiesReferences: true })
    const { storedBytes: dagBytes } = await storedContents(deps.store, cid, { signal })
    const contents = await describe()

    // A path has lost its hidden names by now. Other content keeps its CID, so it can only be refused.
    const isPath = passage.isInFolder || isSnapshot
    if (!hidden && !isPath && type === 'directory') requireNoHidden(given, contents)

    if (!dryRun) await denyInVersion(deps, passage.given, { root: cid, path: [] }, signal)
    if (!dryRun && !isPath) await denyInNamesAt(deps, resolved.root, signal)

    const defaultLabel = argument.name ?? defaultLabelOf(ref)
    if (!dryRun) await pinContent(deps.pinning(), cid, { defaultLabel }, { dagBytes, tag: publicationTag, signal })
    return { cid, ref, contents }
  })
}

/** `contents` is undefined for a directory that cannot be listed. */
function requireNoHidden(given: string, contents: Contents | undefined): void {
  if (contents?.hidden.count === 0) return

  const what = contents
    ? `has ${counted(contents.hidden.count, 'hidden name')}, such as '${contents.hidden.paths[0]}'`
    : 'cannot be checked for hidden names'
  throw new NodeError(
    'REQUEST_INVALID',
    advise`'${given}' ${what}, so nothing was published; ${option('hidden')} publishes it as it is`,
  )
}

async function isPinned({ needOnline }: PublicPinDeps, root: CID, options: Abortable): Promise<boolean> {
  const { ids: pinRequestIds } = await needOnline().components.pins.requestsOf(root, options)
  return pinRequestIds.length > 0
}

/** Returns a function that passes a CID on, or throws if it is private. */
function publicCheck({ needOnline }: PublicPinDeps, { isPlain }: { isPlain: boolean }): (cid: CID) => CID {
  const { folders } = needOnline()

  // A folder that was made private can leave unencrypted blocks behind, which must not be published either.
  const isInPrivateFolder = (cid: CID): boolean => {
    // A CID that implies its bytes has nothing more to reveal.
    if (isPlain || impliedBytes(cid)) return false
    return Boolean(folders?.privateWith(cid))
  }

  return (cid) => {
    if (isInPrivateFolder(cid) || isPrivateBlock(cid)) throw privateContent(`${cid}`)
    return cid
  }
}

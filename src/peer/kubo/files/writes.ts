// The calls that write to the file tree. New content is stored before the call waits for its turn, so that a slow
// upload or fetch holds up no other call. None of them publishes anything.

import type { CID } from 'multiformats/cid'
import { expectBytes } from '../../../base/announced-size.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { AddRun } from '../../../content/files/add/add-run.ts'
import { addUploadedFile } from '../../../content/files/add/upload-file.ts'
import { attributesAfter } from '../../../content/files/edit/rewrite-root.ts'
import { spliceFile } from '../../../content/files/edit/splice-file.ts'
import { entryOf } from '../../../content/files/edit/tree-edit.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { recordingReader, resolvePath } from '../../../content/files/read/resolve.ts'
import type { Profile } from '../../../content/files/unixfs/profiles.ts'
import { attributesOf, fileBlock, type Part } from '../../../content/files/unixfs/unixfs.ts'
import type { Block } from '../../../core/block.ts'
import { noteOpened } from '../../ground/pins/pinning-deps.ts'
import { completeRef } from '../../ground/pins/withheld-blocks.ts'
import { contentOf } from '../../ground/reading/content.ts'
import { refusePrivateBlock } from '../../ground/reading/read-rules.ts'
import { NodeError } from '../../home/errors.ts'
import type { RpcDeps } from '../deps.ts'
import { type RpcContext, resolveIpfsPath } from '../paths.ts'
import type { Rpc } from '../rpc.ts'
import { copy, editOf, type Placing, profileOf, remove, requirePlace } from './changes.ts'
import {
  type Change,
  doesNotExist,
  type Lookup,
  lookUp,
  requireFile,
  type Tree,
  type TreePath,
  textOfPath,
} from './lookup.ts'
import { lookUpNow } from './reads.ts'

type TreeContext = RpcContext & { rpc: Rpc }

export interface WriteSettings extends Placing {
  create: boolean
  truncate: boolean
  offset: number
  /** By default, a file has raw leaves if it has a CIDv1. */
  rawLeaves: boolean | undefined
}

/** An uploaded file, in the trickle layout that Kubo gives the files of its tree. */
interface Upload {
  root: Part
  leaves: Part[]
  profile: Profile
}

/** Resolves once the change is durable. */
export async function changeTree({ rpc, caller, signal }: TreeContext, change: Change): Promise<void> {
  await (await rpc.fileTree()).apply(change, { isByKey: caller.keyId !== undefined, signal })
}

/** As in Kubo, a path that cannot be removed does not keep the others. */
export async function removeFromTree(
  context: TreeContext,
  paths: readonly TreePath[],
  options: Parameters<typeof remove>[1],
): Promise<void> {
  const refusals: string[] = []

  const removals = paths.map(async (path) => {
    try {
      await changeTree(context, remove(path, options))
    } catch (error) {
      if (!(error instanceof FilesError)) throw error
      refusals.push(`${textOfPath(path)}: ${sentenceOf(error)}`)
    }
  })
  await Promise.all(removals)

  if (refusals.length > 0) throw new NodeError('REQUEST_INVALID', refusals.join('; '))
}

/** Copies from an /ipfs or /ipns path. Unlike Kubo it fetches all of the source, because the tree is a pin. */
export function copyIntoTree(
  context: TreeContext,
  source: string,
  to: TreePath,
  options: Parameters<typeof copy>[2],
): Promise<void> {
  const { deps, caller, isOffline } = context

  return deps.operations.run(context, async (signal) => {
    const ref = await resolveIpfsPath(context, source)
    using lease = deps.readable.lease('files cp', { isForPin: true })
    const sources = { store: deps.readable, online: deps.needOnline(), offline: isOffline }
    await using content = contentOf(sources, { root: ref.root, lease, signal })

    const reader = { get: async (cid: CID) => await content.get(refusePrivateBlock(cid), { signal }) }
    const read: Block[] = []
    const entry = entryOf((await resolvePath(recordingReader(reader, read), ref, { signal })).block)

    // This walk takes no shortcuts, since every block must pass the checks.
    const plainLinksOf = deps.peer.reading.linksFor({ isByKey: caller.keyId !== undefined })
    const linksOf = (block: Block): CID[] => plainLinksOf(block).map((cid) => refuseLinked(deps, cid))
    await content.fetchDag(refuseLinked(deps, entry.cid), { linksOf, signal })

    await completeRef(deps.pinning(), ref, { cid: entry.cid, signal })
    await noteOpened(deps.pinning(), read, { signal })

    await changeTree({ ...context, signal }, copy(entry, to, options))
  })
}

/** An open peer serves its tree to everybody, which a client that copies a link's content may not expect. */
function refuseLinked({ needOnline }: RpcDeps, cid: CID): CID {
  if (needOnline().components.servedContent.refusalOf(cid, 'store') !== 'link') return cid

  throw new NodeError('ACCESS_DENIED', 'the source has content that is not public, and the file tree is; pin it first')
}

export function writeIntoTree(
  context: TreeContext,
  path: TreePath,
  content: AsyncIterable<Uint8Array>,
  settings: WriteSettings,
): Promise<void> {
  const { deps } = context

  return deps.operations.run(context, async (signal) => {
    const profile = await profileOfWrite(context, path, settings)
    using lease = deps.store.lease('files write', { isForPin: true })
    await using writer = deps.store.writer(lease)
    expectBytes(writer, context.bodyBytes)

    const leaves: Part[] = []
    const file = { path: path.join('/'), content, more: undefined, onLeaf: (leaf: Part) => leaves.push(leaf) }
    const root = await addUploadedFile(new AddRun(writer, { profile, signal }), file)
    await writer.flush({ signal })

    // A deploy key may pin its upload later. What the tree builds from it can contain the data and names of others.
    const deployment = deps.deploys.of({ ...context, signal })
    deployment?.sentDag(root.cid)
    await deployment?.finish()

    await changeTree({ ...context, signal }, async (tree) => {
      const found = requireWritable(await lookUp(tree, path), path, settings)
      const written = await fileAfter(tree, found.entry, { root, leaves, profile }, { ...settings, deps })

      const edit = await editOf(tree, profileOf(found.ancestor.cid, settings.format))
      await edit.set(path, { ...written, isDirectory: false })
      return await edit.finish()
    })
  })
}

/** It also refuses a wrong path before the upload is read. As in Kubo, an existing file keeps its kind of CID. */
async function profileOfWrite(context: RpcContext, path: TreePath, settings: WriteSettings): Promise<Profile> {
  using found = await lookUpNow(context, path)
  const { entry, ancestor } = requireWritable(found, path, settings)

  const profile = entry ? profileOf(entry.cid) : profileOf(ancestor.cid, settings.format)
  return { ...profile, rawLeaves: settings.rawLeaves ?? profile.rawLeaves, isTrickle: true }
}

function requireWritable(found: Lookup, path: TreePath, settings: WriteSettings): Lookup {
  if (found.entry) requireFile(found.entry, path)
  else if (!settings.create) throw doesNotExist()

  requirePlace(found, path, settings)
  return found
}

/** A file keeps its mode. If it has a time, that becomes the present. */
async function fileAfter(
  tree: Tree,
  before: Block | undefined,
  { root, leaves, profile }: Upload,
  { offset, truncate, deps }: WriteSettings & { deps: RpcDeps },
): Promise<Part> {
  const hasTime = before !== undefined && attributesOf(before).mtimeMs !== undefined
  const mtimeNs = hasTime ? BigInt(Math.round(deps.clock.nowMs())) * 1_000_000n : undefined
  const attributes = before && attributesAfter(before, { mtimeNs })

  const kept = truncate ? undefined : before
  const isUploadItself = !kept && offset === 0 && !attributes?.byteLength
  if (isUploadItself) return profile.rawLeaves && leaves.length === 1 ? leaves[0]! : root

  return await spliceFile({ ...tree, profile }, kept ?? fileBlock(profile, []), { offset, leaves, attributes })
}

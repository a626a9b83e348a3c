// The root of Kubo's mutable file tree (`files/*`), which is the value of one name that keeps its content.

import { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { Abortable } from '../../../base/abort.ts'
import { advise } from '../../../base/suggestions.ts'
import { recordingReader } from '../../../content/files/read/resolve.ts'
import { unixfsV0 } from '../../../content/files/unixfs/profiles.ts'
import { directoryBlock } from '../../../content/files/unixfs/unixfs.ts'
import { fileTreeName } from '../../../content/records/name-keys.ts'
import { type Block, codecs } from '../../../core/block.ts'
import { parseCid } from '../../../core/cid.ts'
import { requireConclusive } from '../../../core/inconclusive.ts'
import type { BlockReader, BlockWriter } from '../../../core/ports.ts'
import { resolversOf } from '../../ground/names/names.ts'
import { noteOpened } from '../../ground/pins/pinning-deps.ts'
import { pinsetOf } from '../../ground/pins/pinset.ts'
import { contentOf } from '../../ground/reading/content.ts'
import { refusePrivateBlock } from '../../ground/reading/read-rules.ts'
import { refuseOnStorage } from '../../ground/role-guard.ts'
import { NodeError } from '../../home/errors.ts'
import { requireRecords } from '../../node/membership.ts'
import type { RpcDeps } from '../deps.ts'
import { filesLabel } from '../import/plan.ts'
import type { Tree } from './lookup.ts'
import { mergeTrees } from './merge.ts'

/** Garbage collection keeps the tree until this is disposed of, even if a write supersedes it. */
export interface TreeRoot extends Disposable {
  cid: CID
  /** The version of the name. */
  version: string
  /** It is the name's only value. */
  isNamed: boolean
  /** The name has several trees, of which this is the merge. */
  isMerged: boolean
  /** False while the tree is new or as an import has left it. Only then may an import replace it. */
  isWritten: boolean
}

/** An import sets the name to its CID behind this prefix, and a write to the bare CID. */
export const importedPrefix = '/ipfs/'

const emptyDirectory = directoryBlock(unixfsV0, [])

/** A strict read. Throws QUORUM_UNAVAILABLE, ROLE_REFUSED and REQUEST_INVALID. */
export async function currentRoot(deps: RpcDeps, options: Abortable): Promise<TreeRoot> {
  const online = deps.needOnline()
  refuseOnStorage(online)

  const { value, conflicts, version } = await requireRecords(online.components).names.current(fileTreeName, options)
  const values = [value, ...conflicts].filter((text) => text !== null)
  const [first = await firstRoot(deps, options), ...others] = values.map(rootIn)
  const isMerged = others.length > 0
  const isWritten = isMerged || values.some((text) => !text.startsWith(importedPrefix))
  const isNamed = value !== null && conflicts.length === 0

  const kept = isMerged ? await keepMerged(deps, first, { ...options, others }) : keep(deps, first)
  return { ...kept, version, isNamed, isMerged, isWritten }
}

function rootIn(value: string): CID {
  const cid = parseCid(value.replace(importedPrefix, ''))
  if (cid) return refusePrivateBlock(cid)

  const mend = advise`set it to the CID of a directory with '${commands.nameSet(fileTreeName, 'CID')}'`
  throw new NodeError('REQUEST_INVALID', advise`the name of the file tree has no CID; ${mend}`)
}

function keep({ store }: RpcDeps, cid: CID): { cid: CID } & Disposable {
  const kept = store.whole.keep(refusePrivateBlock(cid))
  return { cid, [Symbol.dispose]: () => kept[Symbol.dispose]() }
}

async function keepMerged(
  deps: RpcDeps,
  first: CID,
  { others, signal }: Abortable & { others: readonly CID[] },
): Promise<{ cid: CID } & Disposable> {
  const { readable, needOnline } = deps
  using lease = readable.lease('files', { isForPin: true })
  await using writer = readable.writer(lease)
  await using content = contentOf({ store: readable, online: needOnline() }, { root: first, lease, signal })

  const read: Block[] = []
  const reader = recordingReader(content, read)
  let cid = first
  for (const other of others) {
    cid = await mergeTrees(treeOf({ cid, isWritten: true }, { content: reader, writer, signal }), other)
    await writer.flush({ signal })
  }

  await noteOpened(deps.pinning(), read, { signal })
  return keep(deps, cid)
}

export function treeOf(
  { cid, isWritten }: Pick<TreeRoot, 'cid' | 'isWritten'>,
  { content, writer, signal }: Abortable & { content: BlockReader; writer: BlockWriter },
): Tree {
  return {
    root: cid,
    isWritten,
    reader: { get: async (cid) => await content.get(refusePrivateBlock(cid), { signal }) },
    writer: { put: (block) => writer.put(block, { signal }) },
  }
}

/** The root while the name has no value. An import by 0.7.0 has left the tree only as a pin with a label. */
async function firstRoot(deps: RpcDeps, options: Abortable): Promise<CID> {
  const { pinsLabeled } = resolversOf(deps.needOnline().components)

  // The newest come first, and may be in the trash.
  for (const pin of requireConclusive(await pinsLabeled!(filesLabel, options))) {
    const cid = CID.parse(pin.cid)
    const { ids } = await pinsetOf(deps.pinning()).requestsOf(cid, options)
    if (ids.length > 0 && cid.code === codecs.dagPb) return cid
  }

  if (!deps.store.has(emptyDirectory.cid)) {
    using lease = deps.store.lease('files', { isUnpinned: true })
    await using writer = deps.store.writer(lease)
    await writer.put(emptyDirectory, options)
    await writer.flush(options)
  }
  return emptyDirectory.cid
}

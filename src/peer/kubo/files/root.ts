// The root of Kubo's mutable file tree (`files/*`), which is the value of one name that keeps its content.
import { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { Abortable } from '../../../base/abort.ts'
import { advise } from '../../../base/suggestions.ts'
import { unixfsV0 } from '../../../content/files/unixfs/profiles.ts'
import { directoryBlock } from '../../../content/files/unixfs/unixfs.ts'
import { fileTreeName } from '../../../content/records/name-keys.ts'
import { codecs } from '../../../core/block.ts'
import { parseCid } from '../../../core/cid.ts'
import { requireConclusive } from '../../../core/inconclusive.ts'
import { resolversOf } from '../../ground/names/names.ts'
import { pinsetOf } from '../../ground/pins/pinset.ts'
import { refusePrivateBlock } from '../../ground/reading/read-rules.ts'
import { refuseOnStorage } from '../../ground/role-guard.ts'
import { NodeError } from '../../home/errors.ts'
import { requireRecords } from '../../node/membership.ts'
import type { RpcDeps } from '../deps.ts'
import { filesLabel } from '../import/plan.ts'

/** Garbage collection keeps the tree until this is disposed of, even if a write supersedes it. */
export interface TreeRoot extends Disposable {
  cid: CID
  /** The version of the name. */
  version: string
  hasValue: boolean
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
  const isWritten = value !== null && !value.startsWith(importedPrefix)
  const cid = value === null ? await firstRoot(deps, options) : parseCid(value.replace(importedPrefix, ''))
  if (!cid || conflicts.length > 0) {
    const mend = advise`set it to the CID of a directory with '${commands.nameSet(fileTreeName, 'CID')}'`
    throw new NodeError('REQUEST_INVALID', advise`the name of the file tree has a conflict or no CID; ${mend}`)
  }

  const kept = deps.store.whole.keep(refusePrivateBlock(cid))
  return { cid, version, hasValue: value !== null, isWritten, [Symbol.dispose]: () => kept[Symbol.dispose]() }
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

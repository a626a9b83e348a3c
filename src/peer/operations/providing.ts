// `provide`, and the field `announced` of a pin's status. Both are about the open network: an open peer announces its
// own content, and in a cluster the members with a public host announce the published content, and nothing else.
import type { CID } from 'multiformats/cid'
import * as commands from '../../advice/commands.ts'
import type { LongOptions } from '../../api/operation.ts'
import type { Provided } from '../../api/publishing.ts'
import { advise } from '../../base/suggestions.ts'
import { rootOf } from '../ground/reading/content.ts'
import { resolveOptionsFor } from '../ground/reading/read-rules.ts'
import { NodeError } from '../home/errors.ts'
import type { PeerParts } from './assembly/parts.ts'

type Deps = Pick<PeerParts, 'state' | 'operations' | 'reading' | 'publishing'>

/** Throws NO_PEER, NO_MEMBER, NOT_PROVIDED and NOT_ANNOUNCED. */
export function provide(deps: Deps, ref: string, options: LongOptions = {}): Promise<Provided> {
  const { state, operations, reading, publishing } = deps

  return operations.run(options, async (signal) => {
    const { announcer } = state.needOnline().components
    const isOpen = state.config().network === 'open'

    const resolved = await reading.resolve(ref, resolveOptionsFor('provide', { signal }))
    const requireStored = (cid: CID): void => {
      if (!isOpen || reading.isHere(cid)) return
      throw new NodeError(
        'NOT_PROVIDED',
        advise`this peer does not have ${cid}; '${commands.pinAdd(`${cid}`)}' fetches it`,
      )
    }
    requireStored(resolved.root)

    // An open peer provides only what it has, so it does not fetch the directories of a path.
    const readOptions = { resolved, offline: isOpen, signal }
    const cid = await reading.run(ref, 'provide', readOptions, rootOf)
    requireStored(cid)

    if (isOpen) await announcer.provide(cid, { signal })
    const { isRenewed } = isOpen
      ? { isRenewed: announcer.renews(cid) }
      : await publishing.provide({ cid, root: resolved.root }, signal)

    const provided = { cid: cid.toString(), announced: true }
    if (isRenewed) return provided
    return { ...provided, note: 'it is not among what is announced regularly, so the record expires in 48 hours' }
  })
}

/** Whether the content below this root is offered to the open network by a running peer. */
export async function isOffered({ state, publishing }: Deps, root: CID, signal: AbortSignal): Promise<boolean> {
  const online = state.online()
  if (!online) return false
  if (state.config().network === 'open') return true

  return online.components.members.standing === 'member' && (await publishing.isPublished(root, signal))
}

/** Call it only for content that `isOffered`. */
export async function isAnnounced({ state, publishing }: Deps, cid: CID, signal: AbortSignal): Promise<boolean> {
  if (state.config().network !== 'open') return await publishing.isAnnounced(cid, signal)

  return state.needOnline().components.announcer.isAnnounced(cid)
}

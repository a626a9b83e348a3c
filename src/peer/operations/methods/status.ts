// A peer's `status`, which reports on the whole peer, on one pin, or on what a change of the cluster would do.

import type { CID } from 'multiformats/cid'
import type { FolderInfo } from '../../../api/folders.ts'
import type { PreviewOptions, RefStatus, Status } from '../../../api/peer.ts'
import type { PreviewInfo } from '../../../api/pins.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { parseCid } from '../../../core/cid.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import { unpinnedInfo } from '../../ground/pins/pin-info.ts'
import { pinsetOf } from '../../ground/pins/pinset.ts'
import { rootOf } from '../../ground/reading/content.ts'
import { refuseSecrets } from '../../ground/reading/read-rules.ts'
import type { KeyOptions } from '../../ground/reading/reading.ts'
import { NodeError } from '../../home/errors.ts'
import { learnMachines } from '../../node/catch-up.ts'
import { requireMember } from '../../node/membership.ts'
import { unpinnedData } from '../../node/unpinned.ts'
import type { PeerParts } from '../assembly/parts.ts'
import { uploadsEnding } from '../leaving.ts'
import { previewChange } from '../preview.ts'
import { isAnnounced, isOffered } from '../providing.ts'
import { wholeStatus } from '../status.ts'

type Deps = Pick<
  PeerParts,
  | 'ports'
  | 'state'
  | 'operations'
  | 'reading'
  | 'keys'
  | 'uploads'
  | 'mounts'
  | 'monitor'
  | 'page'
  | 'startedMs'
  | 'publishing'
  | 'folders'
>

export interface StatusMethod {
  (): Promise<Status>
  (ref: string, options?: Abortable): Promise<RefStatus>
  (options: PreviewOptions): Promise<PreviewInfo>
  (ref: string | undefined, options?: Abortable): Promise<Status | RefStatus>
  (options: Abortable): Promise<Status>
}

export function statusMethod(deps: Deps): StatusMethod {
  async function status(refOrOptions?: string | Partial<PreviewOptions>, given: Partial<PreviewOptions> = {}) {
    const hasOnlyOptions = typeof refOrOptions === 'object'
    const ref = hasOnlyOptions ? undefined : refOrOptions
    const { preview, ...options } = hasOnlyOptions ? refOrOptions : given

    if (preview !== undefined && ref !== undefined)
      throw new NodeError('REQUEST_INVALID', 'a preview covers all pins, and cannot be limited to one')

    if (preview !== undefined) return await statusAfterChange(deps, preview, options)
    if (ref !== undefined) return await statusOfRef(deps, ref, options)
    return await statusOfPeer(deps, options)
  }

  return status as StatusMethod
}

function statusOfPeer(deps: Deps, options: Abortable): Promise<Status> {
  const { ports, state, operations, mounts, monitor, page, startedMs } = deps
  const { home, store, clock, log } = ports

  return operations.run(options, (signal) => {
    const online = state.online()
    const config = state.config()

    return wholeStatus({ home, store, clock, log, online, config, mounts, monitor, page, startedMs }, { signal })
  })
}

/** An access key sees only pins, because a folder's status has this machine's paths. */
function statusOfRef(deps: Deps, ref: string, options: Abortable & KeyOptions): Promise<RefStatus> {
  return deps.operations.run(options, async (signal) => {
    const words = options.isByKey || parseCid(ref) ? undefined : deps.state.online()?.folders?.words
    const word = ref.replace(/\/+$/, '')
    refuseSecrets(ref)

    // This needs none of the folder's content, which may be empty, private or still being scanned.
    if ((await words?.folderIdOf(word, { signal })) === undefined)
      return await statusOfPin(deps, ref, { ...options, signal })

    await words?.requireOneMeaning(word, { signal })
    return await statusOfFolder(deps, word, signal)
  })
}

const pinStates = {
  safe: 'held',
  copying: 'copying',
  waiting: 'waiting',
  unavailable: 'waiting',
  unknown: 'waiting',
} as const

async function statusOfFolder({ folders }: Deps, name: string, signal: AbortSignal): Promise<RefStatus> {
  const [folder] = (await Array.fromAsync(folders.status(name, { signal }))) as [FolderInfo]
  const { state = 'unknown', wanted = 0, copies = 0, holders = [], why } = folder.replication ?? {}

  const replicas = { copies: wanted, held: copies, holders, state: pinStates[state], ...(why && { why }) }
  return { ...unpinnedInfo(folder.cid ?? ''), ...replicas, label: folder.name, size: folder.size, folder }
}

function statusOfPin(deps: Deps, ref: string, options: Abortable & KeyOptions): Promise<RefStatus> {
  const { state, reading } = deps
  const pinning = state.pinning()

  return reading.run(ref, 'status', options, async (content, resolved, signal) => {
    const { root } = resolved
    const cid = await rootOf(content, resolved, signal)

    // Both may wait for a silent member, so they run together.
    const [status, announcement] = await Promise.allSettled([
      pinsetOf(pinning).status(cid, { signal }),
      announcementOf(deps, { cid, root }, signal),
    ])
    signal.throwIfAborted()
    // If too few members answer, there is no evidence. That must not hide the state of the copies.
    const announced = announcement.status === 'fulfilled' ? announcement.value : undefined

    if (status.status === 'fulfilled')
      return { ...status.value, ...(state.online() && { announced: announced === true }) }

    const isOnlyInFolder = codeOf(status.reason) === 'NOT_PINNED' && announced === undefined && !options.isByKey
    if (isOnlyInFolder && resolved.folder !== undefined) return await statusOfFolder(deps, resolved.folder, signal)
    if (announced === undefined || codeOf(status.reason) !== 'NOT_PINNED') throw status.reason

    // A bare CID stays an error, by which programs learn that they have to pin it.
    if (cid.equals(root)) {
      if (!announced) throw status.reason
      throw new NodeError('NOT_PINNED', `${sentenceOf(status.reason)}; it is announced, though`, {
        cause: status.reason,
      })
    }

    const { label: _label, alsoAs: _alsoAs, ...enclosing } = await pinsetOf(pinning).status(root, { signal })
    return { ...enclosing, cid: cid.toString(), within: enclosing.cid, announced }
  })
}

/** Whether `cid`, to which a path from `root` leads, is announced. Undefined if it is not offered to strangers. */
async function announcementOf(
  deps: Deps,
  { cid, root }: { cid: CID; root: CID },
  signal: AbortSignal,
): Promise<boolean | undefined> {
  const candidates = cid.equals(root) ? [root] : [root, cid]
  const offers = await Promise.all(candidates.map((candidate) => isOffered(deps, candidate, signal)))

  return offers.includes(true) ? await isAnnounced(deps, cid, signal) : undefined
}

function statusAfterChange(deps: Deps, preview: string, options: Abortable): Promise<PreviewInfo> {
  const { ports, state, operations, keys, uploads } = deps
  const online = state.needOnline()
  const components = requireMember(online.components)

  return operations.run(options, async (signal) => {
    // `forget=NAME` names a machine, which may be unknown here until the members are asked.
    const machineToForget = /^forget=(.+)$/su.exec(preview)?.[1]
    const machinesToForget = machineToForget === undefined ? [] : [machineToForget]
    await learnMachines(online, machinesToForget, { clock: ports.clock, signal })
    const info = await previewChange(components, online.machines.names, preview, { signal })

    const isLeaving = info.change === 'leave'
    const unpinned = isLeaving && (await unpinnedData(ports.store, components.pins, { signal }))

    // The list of keys may be incomplete. The preview shows that through its `unreached` members.
    const endingKeys = info.change === 'zone' ? [] : acceptPartial(await keys.endingWith(info.peerId, { signal }))
    const endingUploads = isLeaving && uploadsEnding(uploads, online.folders)

    return { ...info, ...endingUploads, ...(unpinned && { unpinned }), ...(endingKeys.length > 0 && { endingKeys }) }
  })
}

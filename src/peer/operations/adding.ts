// `add`: stores content, pins it, and waits for the copies that were asked for. With `offload` and enough members
// online, content larger than a group is sent to other members while it is read, instead of being stored first.

import { basename } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { Added, AddOptions } from '../../api/content.ts'
import type { PinInfo } from '../../api/pins.ts'
import type { Clock } from '../../base/clock.ts'
import { discardingWriter } from '../../content/files/add/add.ts'
import type { Pins } from '../../content/pins/pins.ts'
import { blockSpace } from '../../content/store/disk-space.ts'
import type { Store } from '../../content/store/open.ts'
import { limits } from '../../core/limits.ts'
import type { Progress } from '../../core/progress.ts'
import { streamNote, unpinnedNote, withNote } from '../ground/pins/pin-notes.ts'
import { type PinRequestOptions, requireNoPinOptions, requireValidPinRequest } from '../ground/pins/pin-request.ts'
import { copiesAdded } from '../ground/pins/pin-results.ts'
import type { PinningDeps } from '../ground/pins/pinning-deps.ts'
import { pinContent } from '../ground/pins/pins.ts'
import { streamingPins, waitForCopies } from '../ground/pins/wait-for-copies.ts'
import { addContent, type Source } from '../ground/reading/content.ts'
import { requireWithin, withFetchLimit } from '../ground/reading/size-limit.ts'
import type { Config } from '../home/config.ts'
import type { Home } from '../home/home.ts'
import { OffloadingWriter } from './offloading.ts'

export interface AddingDeps {
  store: Store
  home: Home
  clock: Clock
  config: Pick<Config, 'copies' | 'capacity'>
  pinning: PinningDeps
  collect: () => Promise<unknown>
}

type Options = AddOptions & PinRequestOptions & { profile: string }

interface Stored {
  cid: CID
  added: Omit<Added, 'cid'>
  pinned: PinInfo | undefined
}

export async function add(deps: AddingDeps, source: Source, given: Options): Promise<Added> {
  const { pinning, collect } = deps
  const { onlyHash = false, signal, onProgress } = given

  const isPinned = !onlyHash && (given.pin ?? true)
  if (!isPinned) requireNoPinOptions(given)
  requireValidPinRequest(pinning, given)

  const fileName = typeof source === 'string' ? basename(source) : undefined
  const options = { ...withFetchLimit(given, 'reading'), defaultLabel: given.defaultLabel ?? fileName }

  // `pins` is set only if enough other members are online to take the content while it is read.
  const mayStream = given.offload && !given.reference
  const pins = mayStream ? streamingPins(pinning, options) : undefined
  const { cid, added, pinned } = pins
    ? await streamToMembers(deps, pins, source, options)
    : await storeHere(deps, source, options, { isPinned })

  if (!onlyHash) given.deployment?.sentDag(cid)

  // No lease is held while waiting for copies, or garbage collection could free little during that time.
  const afterWaiting = await waitForCopies(pinning, cid, options, { signal, onProgress, pinned })
  if (given.offload) await collect()

  let result: Added = { cid: cid.toString(), ...added, ...copiesAdded(afterWaiting ?? pinned) }
  if (!isPinned) result = withNote(result, unpinnedNote(given))
  if (typeof source !== 'string') result = withNote(result, streamNote(given))
  return result
}

async function storeHere(
  { home, store, pinning }: AddingDeps,
  source: Source,
  options: Options,
  { isPinned }: { isPinned: boolean },
): Promise<Stored> {
  const { signal } = options
  using lease = store.lease('add', { isHeldNext: isPinned, isUnpinned: !isPinned })
  await using writer = options.onlyHash ? discardingWriter : store.writer(lease)

  const { cid, dagBytes, added } = await addContent({ home, store, writer }, source, options)
  requireWithin(options, dagBytes)

  // For a small pin, skip the flush: its blocks are committed in the same transaction that pins its root.
  const sharesCommit = isPinned && dagBytes <= limits.smallPinBytesMax
  if (!sharesCommit) await writer.flush({ signal })
  signal?.throwIfAborted()
  if (!isPinned) return { cid, added, pinned: undefined }

  const dag = { dagBytes, blocks: added.blocks, signal, ...(sharesCommit && { writer }) }
  return { cid, added, pinned: await pinContent(pinning, cid, { ...options, isOwn: true }, dag) }
}

/** Publishes the content in groups (bounded lists of blocks), so that other members copy each as soon as it is full. */
async function streamToMembers(deps: AddingDeps, pins: Pins, source: Source, options: Options): Promise<Stored> {
  const { home, store, pinning, config } = deps
  const { copies = config.copies, signal } = options

  const { freeBytes } = await blockSpace({ home, store })
  const roomBytes = Math.min(freeBytes, config.capacity || Number.POSITIVE_INFINITY)

  // The builder learns the size of the content from the progress of reading it.
  let totalBytes = 0
  const onProgress = (progress: Progress): void => {
    if (progress.unit === 'bytes') totalBytes = progress.total ?? totalBytes
    options.onProgress?.(progress)
  }

  const builder = pins.pool.builder({ copies, offload: true, setBytes: () => totalBytes, roomBytes, signal })
  const writer = new OffloadingWriter({ store, clock: deps.clock, collect: deps.collect, builder })

  try {
    const { cid, dagBytes, added } = await addContent({ home, store, writer }, source, { ...options, onProgress })
    await writer.flush({ signal })
    await writer.finish()

    const streamed = writer.isStreaming ? builder : undefined
    return { cid, added, pinned: await pinContent(pinning, cid, options, { dagBytes, streamed, signal }) }
  } catch (error) {
    await builder.abandon()
    throw error
  } finally {
    await writer.close()
  }
}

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
import type { Config } from '../home/config.ts'
import type { Home } from '../home/home.ts'
import { addContent, type Source } from './content.ts'
import { OffloadingWriter } from './offloading.ts'
import {
  copiesAdded,
  type PinningDeps,
  type PinRequestOptions,
  pinContent,
  requireNoPinOptions,
  requireValidPinRequest,
  streamingPins,
  waitForCopies,
} from './pins.ts'

export interface AddingDeps {
  store: Store
  home: Home
  clock: Clock
  config: Pick<Config, 'copies' | 'capacity'>
  pinning: PinningDeps
  collect: () => Promise<unknown>
}

type Options = AddOptions & PinRequestOptions & { profile: string; except: string; exceptBlocks: readonly string[] }

interface Stored {
  cid: CID
  added: Omit<Added, 'cid'>
  kept: PinInfo | undefined
}

export async function add(deps: AddingDeps, source: Source, given: AddOptions & { profile: string }): Promise<Added> {
  const { pinning, home, collect } = deps
  const { onlyHash = false, signal, onProgress } = given
  const isPinned = !onlyHash && (given.pin ?? true)
  if (!isPinned) requireNoPinOptions(given)
  requireValidPinRequest(pinning, given)
  const options = {
    ...given,
    except: home.path,
    exceptBlocks: deps.store.disks.places().map(({ directory }) => directory),
    label: given.label ?? (typeof source === 'string' ? basename(source) : undefined),
  }
  const pins = given.offload && !given.reference ? await streamingPins(pinning, options) : undefined
  const { cid, added, kept } = pins
    ? await stream(deps, pins, source, options)
    : await store(deps, source, options, isPinned)
  // No lease is held while waiting for copies, or garbage collection could free little during that time.
  const settled = await waitForCopies(pinning, cid, options, { signal, onProgress, pinned: kept })
  if (given.offload) await collect()
  return { cid: cid.toString(), ...added, ...copiesAdded(settled ?? kept) }
}

async function store(
  { store, pinning }: AddingDeps,
  source: Source,
  options: Options,
  isPinned: boolean,
): Promise<Stored> {
  using lease = store.lease('add')
  await using writer = options.onlyHash ? discardingWriter : store.writer(lease)
  const { cid, dagBytes, added } = await addContent(writer, source, options)
  const { signal } = options
  // For a small pin, skip the flush: its blocks are committed in the same transaction that pins its root.
  const sharesCommit = isPinned && dagBytes <= limits.smallPinBytesMax
  if (!sharesCommit) await writer.flush({ signal })
  signal?.throwIfAborted()
  const size = { dagBytes, blocks: added.blocks, signal, ...(sharesCommit && { writer }) }
  return { cid, added, kept: isPinned ? await pinContent(pinning, cid, options, size) : undefined }
}

async function stream(deps: AddingDeps, pins: Pins, source: Source, options: Options): Promise<Stored> {
  const { pinning, config } = deps
  const { copies = config.copies, signal } = options
  const roomBytes = Math.min((await blockSpace(deps)).freeBytes, config.capacity || Number.POSITIVE_INFINITY)
  let totalBytes = 0
  const onProgress = (progress: Progress): void => {
    if (progress.unit === 'bytes') totalBytes = progress.total ?? totalBytes
    options.onProgress?.(progress)
  }
  const builder = pins.pool.builder({ copies, offload: true, setBytes: () => totalBytes, roomBytes, signal })
  const writer = new OffloadingWriter({ ...deps, builder })
  try {
    const { cid, dagBytes, added } = await addContent(writer, source, {
      ...options,
      onProgress,
    })
    await writer.flush({ signal })
    await writer.finish()
    const streamed = writer.isStreaming ? builder : undefined
    return { cid, added, kept: await pinContent(pinning, cid, options, { dagBytes, streamed, signal }) }
  } catch (error) {
    await builder.abandon()
    throw error
  } finally {
    await writer.close()
  }
}

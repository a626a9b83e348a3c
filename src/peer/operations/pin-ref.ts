// `pin add`: fetches the content of a REF, pins it, and waits for the copies that were asked for.

import type { CID } from 'multiformats/cid'
import type { PinInfo, PinOptions } from '../../api/pins.ts'
import type { LinksOf } from '../../core/ports.ts'
import { defaultLabelOf, type ResolvedListener, requireValidPinRequest } from '../ground/pins/pin-request.ts'
import { keepWayTo, resolveWithParents } from '../ground/pins/pinned-path.ts'
import { pinContent, pinIfStored } from '../ground/pins/pins.ts'
import { waitForCopies } from '../ground/pins/wait-for-copies.ts'
import { vouchForRef } from '../ground/pins/withheld-blocks.ts'
import type { Content } from '../ground/reading/content.ts'
import type { KeyOptions } from '../ground/reading/reading.ts'
import { withFetchLimit } from '../ground/reading/size-limit.ts'
import { type PublicReadingDeps, readAsAsked, type Work } from '../public/outside/public-reading.ts'

interface Pinned {
  cid: CID
  info: PinInfo
}

export interface OpenedRef {
  ref: string
  content: Content
  resolved: Parameters<Work<unknown>>[1]
  signal: AbortSignal
}

interface FetchOptions extends KeyOptions, ResolvedListener {
  /** Blocks from outside do not replace references to the user's files. */
  keepsReferences?: boolean | undefined
}

type PinRefOptions = PinOptions & FetchOptions
type PinStep<T> = (cid: CID, signal: AbortSignal) => Promise<T>

export async function pinRef(deps: PublicReadingDeps, ref: string, options: PinRefOptions): Promise<PinInfo> {
  const { state } = deps
  const pinning = state.pinning()
  requireValidPinRequest(pinning, options)

  const request = { defaultLabel: defaultLabelOf(ref), ...options }
  const pin = async (cid: CID, signal: AbortSignal): Promise<Pinned> => ({
    cid,
    info: await pinContent(pinning, cid, request, { signal }),
  })
  const pinWithoutFetch = async (cid: CID, signal: AbortSignal): Promise<Pinned | undefined> => {
    const info = await pinIfStored(pinning, cid, request, { linksOf: deps.reading.linksFor(options), signal })
    return info && { cid, info }
  }
  const { cid, info } = await whileFetched(deps, ref, options, pin, pinWithoutFetch)

  const settled = await waitForCopies(pinning, cid, options, { ...options, pinned: info })
  if (options.offload) state.collectSoon()

  return settled ?? info
}

/**
 * Fetches the content of a REF for a pin, and runs `pin` while all its blocks are stored here and leased. For plain
 * content, `pinWithoutFetch` is tried first.
 */
export function whileFetched<T>(
  deps: PublicReadingDeps,
  ref: string,
  options: PinRefOptions,
  pin: PinStep<T>,
  pinWithoutFetch?: PinStep<T | undefined>,
): Promise<T> {
  return readAsAsked(deps, ref, 'pin add', withFetchLimit(options), (content, resolved, signal) =>
    fetchAndPin(deps, { ref, content, resolved, signal }, options, pin, pinWithoutFetch),
  )
}

/** `whileFetched` for a REF that is being read. It also keeps the names and the path that have led to the content. */
export async function fetchAndPin<T>(
  deps: PublicReadingDeps,
  opened: OpenedRef,
  options: FetchOptions,
  pin: PinStep<T>,
  pinWithoutFetch?: PinStep<T | undefined>,
): Promise<T> {
  const { content, resolved, signal } = opened
  const { state } = deps

  await options.onResolved?.({ root: resolved.root })
  const target = await resolveWithParents(content, resolved, { signal })
  await options.onResolved?.({ root: resolved.root, cid: target.cid })
  await vouchForRef(state.pinning(), resolved, { ...target, signal })

  const isPlain = !resolved.isOutside && !resolved.space
  const stored = isPlain ? await pinWithoutFetch?.(target.cid, signal) : undefined
  const pinned = stored ?? (await pinFetched(deps, { ...opened, cid: target.cid }, options, pin))

  const isOpen = state.config().network === 'open'
  await keepWayTo(state.pinning(), target, { ...resolved, isOpen, signal })
  return pinned
}

async function pinFetched<T>(
  { ports, state, reading }: PublicReadingDeps,
  { ref, content, resolved, cid, signal }: OpenedRef & { cid: CID },
  options: FetchOptions,
  pin: PinStep<T>,
): Promise<T> {
  const { store } = ports
  const { loose } = store

  if (resolved.isOutside) {
    const { fetchAndCopyIn } = await import('../public/outside/outside.ts')
    using lease = store.lease(`pin add ${ref}`)
    await fetchAndCopyIn(content, cid, { store, lease, keepsReferences: options.keepsReferences, signal })
    return await pin(cid, signal)
  }

  // Refuse a link into a private folder if it is in a block that a client stored here (`loose`), because fetching the
  // link would reveal its CID to other peers. Links in other blocks are not checked: fetched content may happen to
  // include a file that a private folder also has.
  const linksOf: LinksOf = (block) =>
    loose.keeps(block.cid.multihash.bytes) ? reading.linksFor(options)(block) : ports.linksOf(block)
  const checksLinks = state.online() !== undefined && loose.keeps(cid.multihash.bytes)

  // The shortcuts let the fetch skip DAGs that are known to be complete. They do not apply to private content,
  // which is read through another view of the store.
  using shortcuts = resolved.space ? undefined : store.whole.shortcuts({ isHeld: false })
  await content.fetchDag(cid, { signal, shortcuts, ...(checksLinks && { linksOf }) })

  return await pin(cid, signal)
}

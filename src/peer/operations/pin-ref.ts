// `pin add`: fetches the content of a REF, pins it, and waits for the copies that were asked for.
import type { CID } from 'multiformats/cid'
import type { PinInfo, PinOptions } from '../../api/pins.ts'
import { resolvePath } from '../../content/files/read/resolve.ts'
import type { LinksOf } from '../../core/ports.ts'
import { defaultLabelOf, requireValidPinRequest } from '../ground/pins/pin-request.ts'
import { pinContent, pinIfStored } from '../ground/pins/pins.ts'
import { waitForCopies } from '../ground/pins/wait-for-copies.ts'
import type { KeyOptions } from '../ground/reading/reading.ts'
import { withFetchLimit } from '../ground/reading/size-limit.ts'
import { type PublicReadingDeps, readAsAsked, type Work } from '../public/outside/public-reading.ts'

interface Pinned {
  cid: CID
  info: PinInfo
}

export async function pinRef(deps: PublicReadingDeps, ref: string, options: PinOptions & KeyOptions): Promise<PinInfo> {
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
export async function whileFetched<T>(
  deps: PublicReadingDeps,
  ref: string,
  options: PinOptions & KeyOptions,
  pin: (cid: CID, signal: AbortSignal) => Promise<T>,
  pinWithoutFetch?: (cid: CID, signal: AbortSignal) => Promise<T | undefined>,
): Promise<T> {
  const { ports, state, reading } = deps
  const { store } = ports
  const { loose } = store
  const pinning = state.pinning()

  // Refuse a link into a private folder if it is in a block that a client stored here (`loose`), because fetching the
  // link would reveal its CID to other peers. Links in other blocks are not checked: fetched content may happen to
  // include a file that a private folder also has.
  const linksOf: LinksOf = (block) =>
    loose.keeps(block.cid.multihash.bytes) ? reading.linksFor(options)(block) : ports.linksOf(block)

  const fetchAndPin = async (cid: CID, ...[content, resolved, signal]: Parameters<Work<T>>): Promise<T> => {
    if (resolved.isOutside) {
      const { fetchAndCopyIn } = await import('../public/outside/outside.ts')
      using lease = store.lease(`pin add ${ref}`)
      await fetchAndCopyIn(content, cid, { store, lease, signal })
      return await pin(cid, signal)
    }

    const pinned = resolved.space ? undefined : await pinWithoutFetch?.(cid, signal)
    if (pinned) return pinned

    const checksLinks = pinning.components !== undefined && loose.keeps(cid.multihash.bytes)

    // The shortcuts let the fetch skip DAGs that are known to be complete. They do not apply to private content,
    // which is read through another view of the store.
    using shortcuts = resolved.space ? undefined : pinning.store.whole.shortcuts({ isHeld: false })
    await content.fetchDag(cid, { signal, shortcuts, ...(checksLinks && { linksOf }) })

    return await pin(cid, signal)
  }

  return await readAsAsked(deps, ref, 'pin add', withFetchLimit(options), async (content, resolved, signal) => {
    const { cid } = await resolvePath(content, resolved, { signal })
    const pinned = await fetchAndPin(cid, content, resolved, signal)

    await pinning.components?.ipns.keep(resolved.ipnsNames ?? [], cid, { signal })
    return pinned
  })
}

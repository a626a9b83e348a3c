// `pin add`: fetches the content of a REF, pins it, and waits for the copies that were asked for.
import type { PinInfo, PinOptions } from '../../api/pins.ts'
import { resolvePath } from '../../content/files/read/resolve.ts'
import type { Store } from '../../content/store/open.ts'
import type { LinksOf } from '../../core/ports.ts'
import { defaultLabelOf, type PinningDeps, pinContent, requireValidPinRequest, waitForCopies } from './pins.ts'
import type { KeyOptions, Reading } from './reading.ts'
import { withFetchLimit } from './size-limit.ts'

interface PinRefDeps extends Pick<Store, 'loose'> {
  linksOf: LinksOf
  reading: Reading
  pinning: PinningDeps
  collectSoon: () => void
}

export async function pinRef(deps: PinRefDeps, ref: string, options: PinOptions & KeyOptions): Promise<PinInfo> {
  const { loose, reading, pinning } = deps
  requireValidPinRequest(pinning, options)

  // Refuse a link into a private folder if it is in a block that a client stored here (`loose`), because fetching the
  // link would reveal its CID to other peers. Links in other blocks are not checked: fetched content may happen to
  // include a file that a private folder also has.
  const linksOf: LinksOf = (block) =>
    loose.keeps(block.cid.multihash.bytes) ? reading.linksFor(options)(block) : deps.linksOf(block)

  const { cid, info } = await reading.run(
    ref,
    'pin add',
    withFetchLimit(options),
    async (content, resolved, signal) => {
      const { cid } = await resolvePath(content, resolved, { signal })
      const checksLinks = pinning.components !== undefined && loose.keeps(cid.multihash.bytes)

      // The shortcuts let the fetch skip DAGs that are known to be complete. They do not apply to private content,
      // which is read through another view of the store.
      using shortcuts = resolved.space ? undefined : pinning.store.whole.shortcuts({ isHeld: false })
      await content.fetchDag(cid, { signal, shortcuts, ...(checksLinks && { linksOf }) })

      const label = options.label ?? defaultLabelOf(ref)
      return { cid, info: await pinContent(pinning, cid, { ...options, label }, { signal }) }
    },
  )

  const settled = await waitForCopies(pinning, cid, options, { ...options, pinned: info })
  if (options.offload) deps.collectSoon()

  return settled ?? info
}

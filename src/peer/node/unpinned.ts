// Finds the blockstore data that has no copies, because nobody has pinned it. The risk report and `leave` both
// report it, since only this machine has it.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import type { Pins } from '../../content/pins/pins.ts'
import type { LooseSize } from '../../content/store/loose-blocks.ts'
import type { Store } from '../../content/store/open.ts'

/** Undefined if there is none. */
export async function unpinnedData(
  store: Pick<Store, 'unpinned'>,
  pins: Pick<Pins, 'list'>,
  { signal }: Abortable,
): Promise<LooseSize | undefined> {
  const size = await store.unpinned(pinnedRoots(pins, { signal }), { signal })
  return size.blocks > 0 ? size : undefined
}

async function* pinnedRoots(pins: Pick<Pins, 'list'>, options: Abortable): AsyncGenerator<CID> {
  try {
    for await (const { cid } of pins.list(options)) yield CID.parse(cid)
  } catch (error) {
    // The blocks of a pin that cannot be listed now have no known copy either, so they are counted.
    if (codeOf(error) !== 'PINS_UNREACHED') throw error
  }
}

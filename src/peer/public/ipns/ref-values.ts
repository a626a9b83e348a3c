// Turns a REF into the values with which an IPNS key can name it. It resolves folders too, because a cluster publishes
// them by their names. Whether a value may be public is decided elsewhere.
import type { Abortable } from '../../../base/abort.ts'
import type { PeerId } from '../../../core/peer.ts'
import { formatRef } from '../../../core/ref.ts'
import { rootOf } from '../../ground/reading/content.ts'
import type { Reading } from '../../ground/reading/reading.ts'
import { ipnsValueOf } from '../../ground/reading/refs.ts'

/**
 * Yields the preferred value first. Publishing `site/docs` does not publish the root of `site`, so the second one is
 * the CID at the end of the path.
 */
export async function* valuesOfRef(
  reading: Reading,
  { ref, name }: { ref: string; name: PeerId },
  { signal }: Abortable,
): AsyncGenerator<string> {
  const ipnsValue = ipnsValueOf(ref, name)
  if (ipnsValue) return yield ipnsValue

  const resolved = await reading.resolve(ref, { signal })
  yield `/ipfs/${formatRef(resolved)}`
  if (resolved.path.length > 0) yield `/ipfs/${await reading.run(ref, 'ls', { signal, resolved }, rootOf)}`
}

// Collects garbage in the store and in the cache of thumbnails. It works on a full disk, by using the reserved space.
import type { LongOptions } from '../../api/operation.ts'
import type { Collected } from '../../api/pins.ts'
import type { OnlineDeps } from '../node/online.ts'
import type { Thumbnails } from '../thumbnails/thumbnails.ts'

interface GcDeps extends Pick<OnlineDeps, 'store' | 'environment'> {
  thumbnails: Pick<Thumbnails, 'prune'>
}

export async function collectGarbage(
  { store, environment, thumbnails }: GcDeps,
  options: LongOptions & { isRequested?: boolean },
): Promise<Collected> {
  const { blocks, bytes, kept, incomplete } = await environment.withReserve(() => store.gc(options))
  await thumbnails.prune()
  await environment.makeReserve()

  return { blocks, bytes, kept, incomplete: incomplete.map(String) }
}

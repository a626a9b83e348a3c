// `import`: stores the blocks of a CAR, pins its roots, and waits for the copies that were asked for. The options apply
// to each root, and `maxSize` also to the CAR's blocks together.

import type { CID } from 'multiformats/cid'
import type { Imported, ImportOptions } from '../../api/content.ts'
import type { PinInfo } from '../../api/pins.ts'
import { importCar } from '../../content/files/read/car.ts'
import type { BlockWriter } from '../../core/ports.ts'
import { unpinnedNote, withNote } from '../ground/pins/pin-notes.ts'
import { requireNoPinOptions, requireValidPinRequest } from '../ground/pins/pin-request.ts'
import { copiesAdded } from '../ground/pins/pin-results.ts'
import type { PinningDeps } from '../ground/pins/pinning-deps.ts'
import { pinContent } from '../ground/pins/pins.ts'
import type { PinReplacements } from '../ground/pins/replace/replacements.ts'
import { waitForCopies } from '../ground/pins/wait-for-copies.ts'
import { type ContentDeps, contentOf } from '../ground/reading/content.ts'
import { requireWithin, type SizeLimit, withFetchLimit } from '../ground/reading/size-limit.ts'
import { NodeError } from '../home/errors.ts'

interface ImportDeps extends ContentDeps {
  pinning: PinningDeps
  replacements: PinReplacements
}

interface StoredRoot {
  root: CID
  imported: Imported
  pinned?: PinInfo
}

export async function importContent(
  deps: ImportDeps,
  car: AsyncIterable<Uint8Array>,
  options: ImportOptions,
): Promise<Imported[]> {
  if (options.pin === false) {
    requireNoPinOptions(options)
    const stored = await storeRoots(deps, car, options)
    return stored.map(({ imported }) => withNote(imported, unpinnedNote(options)))
  }

  if (options.replaces === undefined) return await importPinned(deps, car, options)

  // `storeRoots` makes sure that there is exactly one root.
  const importOne = async (pinOptions: ImportOptions) => (await importPinned(deps, car, pinOptions))[0]!
  return [await deps.replacements.around(options, importOne)]
}

async function importPinned(
  deps: ImportDeps,
  car: AsyncIterable<Uint8Array>,
  options: ImportOptions,
): Promise<Imported[]> {
  const { pinning, online } = deps
  requireValidPinRequest(pinning, options)

  const results: Imported[] = []
  for (const { root, imported, pinned } of await storeRoots(deps, car, options)) {
    const settled = await waitForCopies(pinning, root, options, { ...options, pinned })
    results.push({ ...imported, ...copiesAdded(settled ?? pinned) })
  }

  if (options.offload) online?.collectSoon()
  return results
}

/** Stores the blocks durably, and pins the roots unless `pin` is false. */
async function storeRoots(
  deps: ImportDeps,
  car: AsyncIterable<Uint8Array>,
  given: ImportOptions,
): Promise<StoredRoot[]> {
  const options = withFetchLimit(given)
  const { signal, onProgress } = options
  // A CAR may have blocks that its roots do not reach, such as one part of a DAG that is split over several files.
  using lease = deps.store.lease('import', { isHeldNext: options.pin !== false, isUnpinned: !options.offload })
  await using writer = deps.store.writer(lease)

  const { roots, blocks, sizeBytes } = await importCar({ writer: limited(writer, options) }, car, {
    signal,
    onProgress,
  })
  if (options.replaces !== undefined && roots.length !== 1)
    throw new NodeError('REQUEST_INVALID', `only a CAR with one root can replace a pin; this one has ${roots.length}`)
  await writer.flush({ signal })

  const stored = roots.map((root): StoredRoot => ({ root, imported: { cid: `${root}`, blocks, bytes: sizeBytes } }))
  if (options.pin === false) return stored

  for (const entry of stored) {
    // Fetch any missing blocks: a CAR may hold only part of a DAG, but a pin needs all of it.
    await using content = contentOf(deps, { root: entry.root, lease, signal, onProgress })
    await content.fetchDag(entry.root, { signal })

    entry.pinned = await pinContent(deps.pinning, entry.root, options, { signal })
  }
  return stored
}

/** A writer that throws DAG_TOO_LARGE instead of storing more than `maxSize`. */
function limited(writer: BlockWriter, limit: SizeLimit): Pick<BlockWriter, 'put' | 'lend'> {
  let sizeBytes = 0

  return {
    lend: (sizeBytes) => writer.lend?.(sizeBytes),
    put(block, options) {
      sizeBytes += block.bytes.byteLength
      requireWithin(limit, sizeBytes)
      return writer.put(block, options)
    },
  }
}

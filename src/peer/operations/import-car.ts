// `import`: stores the blocks of a CAR, pins its roots, and waits for the copies that were asked for. The options apply
// to each root, and `maxSize` also to the CAR's blocks together. A DAG may be split over several CARs: all but the last
// are imported with `more`, and their blocks wait in the grace period of unpinned writes.

import type { CID } from 'multiformats/cid'
import type { Imported, ImportOptions } from '../../api/content.ts'
import type { PinInfo } from '../../api/pins.ts'
import { announcedSizeOf, expectBytes } from '../../base/announced-size.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import type { Block } from '../../core/block.ts'
import type { BlockWriter, Lease } from '../../core/ports.ts'
import { endingAtTotal } from '../../core/progress.ts'
import { counted } from '../../core/units.ts'
import { ExchangeError } from '../../network/exchange/errors.ts'
import type { DeployOptions } from '../ground/pins/deployment.ts'
import { unpinnedNote, withNote } from '../ground/pins/pin-notes.ts'
import { requireNoPinOptions, requireValidPinRequest } from '../ground/pins/pin-request.ts'
import { copiesAdded } from '../ground/pins/pin-results.ts'
import { type PinningDeps, shareUnsentLinks } from '../ground/pins/pinning-deps.ts'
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
  fetchedBlocks?: number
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
  if (options.more) throw new NodeError('REQUEST_INVALID', 'only the last CAR of a DAG can replace a pin')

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
  for (const { root, imported, pinned, fetchedBlocks } of await storeRoots(deps, car, options)) {
    const settled = pinned && (await waitForCopies(pinning, root, options, { ...options, pinned }))
    results.push(withNote({ ...imported, ...copiesAdded(settled ?? pinned) }, fetchedNote(fetchedBlocks)))
  }

  if (options.offload) online?.collectSoon()
  return results
}

/** Stores the blocks durably, and pins the roots unless `pin` is false. */
async function storeRoots(
  deps: ImportDeps,
  car: AsyncIterable<Uint8Array>,
  given: ImportOptions & DeployOptions,
): Promise<StoredRoot[]> {
  const options = withFetchLimit(given)
  const { signal, onProgress } = options
  // A CAR may have blocks that its roots do not reach, such as one part of a DAG that is split over several files.
  const isUnpinned = options.more || !options.offload
  using lease = deps.store.lease('import', { isHeldNext: options.pin !== false, isUnpinned })
  await using writer = deps.store.writer(lease)
  expectBytes(writer, announcedSizeOf(car))

  const readBack = (cid: CID): Promise<Block> => writer.flush({ signal }).then(() => deps.store.get(cid))
  const onBlock = given.deployment?.sent.bind(given.deployment)
  const { roots, blocks, sizeBytes } = await deps.pinning.unsentLinks.during(options, (imports) =>
    imports.importCar({ writer: limited(writer, options), onBlock, readBack }, car, { signal, onProgress }),
  )
  await shareUnsentLinks(deps.pinning, { signal })
  if (options.replaces !== undefined && roots.length !== 1)
    throw new NodeError('REQUEST_INVALID', `only a CAR with one root can replace a pin; this one has ${roots.length}`)
  await writer.flush({ signal })

  const stored = roots.map((root): StoredRoot => ({ root, imported: { cid: `${root}`, blocks, bytes: sizeBytes } }))
  if (options.pin === false) return stored

  for (const entry of stored) {
    const fetchedBlocks = await complete(deps, { root: entry.root, lease }, options)
    if (fetchedBlocks === undefined) {
      entry.imported.incomplete = true
      continue
    }

    entry.fetchedBlocks = fetchedBlocks
    entry.pinned = await pinContent(deps.pinning, entry.root, options, { signal })
  }
  return stored
}

/**
 * Leases a root's whole DAG, and returns how many blocks had to be fetched for that. With `more`, it fetches nothing,
 * and returns undefined if a block is missing.
 */
function complete(
  deps: ImportDeps,
  { root, lease }: { root: CID; lease: Lease },
  { more, signal, onProgress }: ImportOptions,
): Promise<number | undefined> {
  return endingAtTotal(onProgress, async (onProgress) => {
    await using content = contentOf({ ...deps, offline: more }, { root, lease, signal, onProgress })

    try {
      await content.fetchDag(root, { signal })
      return content.report().blocks
    } catch (error) {
      const code = codeOf(error)
      if (more && code === 'NOT_FOUND') return undefined
      if (code !== 'NO_PROVIDERS' && code !== 'NO_PEER') throw error

      const missing = `${root} is not pinned, because some of its blocks are missing from what was imported`
      const mend = 'import all of its CAR files in one command'
      if (code === 'NO_PEER') throw new NodeError(code, `${missing}; ${mend}`, { cause: error })

      const why = `${missing}; ${mend}. ${sentenceOf(error)}`
      throw new ExchangeError(code, why, { retryable: true, cause: error })
    }
  })
}

function fetchedNote(blocks = 0): string | undefined {
  return blocks > 0 ? `fetched ${counted(blocks, 'block')} that the imported files lacked` : undefined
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

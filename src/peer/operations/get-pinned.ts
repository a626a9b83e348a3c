// `get --pin`: pins content once `get` has written it. With `reference`, the pin relies on the written files.

import { CID } from 'multiformats/cid'
import { option } from '../../advice/option.ts'
import type { GetOptions, Got } from '../../api/content.ts'
import { CodedError, sentenceOf } from '../../base/errors.ts'
import { advise } from '../../base/suggestions.ts'
import { futurePath } from '../../content/files/system/disk.ts'
import { linksBesidesPieces } from '../../content/files/write/leaf-groups.ts'
import { isWithin } from '../../content/files/write/names.ts'
import { storeWritten } from '../../content/files/write/store-written.ts'
import type { Store } from '../../content/store/open.ts'
import { limits } from '../../core/limits.ts'
import { formatSize } from '../../core/units.ts'
import { folderDirectories } from '../../folders/ignore/ignored-paths.ts'
import { withNote } from '../ground/pins/pin-notes.ts'
import { defaultLabelOf } from '../ground/pins/pin-request.ts'
import { copiesAdded } from '../ground/pins/pin-results.ts'
import { pinContent } from '../ground/pins/pins.ts'
import { completeRef } from '../ground/pins/withheld-blocks.ts'
import { NodeError } from '../home/errors.ts'
import type { PublicReadingDeps } from '../public/outside/public-reading.ts'
import { fetchAndPin, type OpenedRef } from './pin-ref.ts'

/**
 * Throws REQUEST_INVALID if the output overlaps a private folder. `get` accepts a file that is already there as the
 * source of a block, so a stranger's directory could otherwise make a private file part of a pin.
 */
export async function requireNoPrivateFolder(store: Pick<Store, 'table'>, output: string): Promise<void> {
  const target = await futurePath(output)
  const overlaps = (path: string): boolean => isWithin(target, path) || isWithin(path, target)
  const folder = folderDirectories(store.table('folders')).find(({ isPrivate, path }) => isPrivate && overlaps(path))
  if (!folder) return

  throw new NodeError(
    'REQUEST_INVALID',
    advise`'${output}' overlaps the private folder '${folder.name}', and a pin is unencrypted; write it elsewhere, or leave out ${option('pin')}`,
  )
}

export async function pinWritten(
  deps: PublicReadingDeps,
  opened: OpenedRef,
  got: Got,
  { reference, maxSize, onProgress }: GetOptions,
): Promise<Got> {
  const { ref, content, signal } = opened
  const { store } = deps.ports
  const written = { cid: CID.parse(got.cid), path: got.path, sizeBytes: got.size }

  // An update has read only the directories that differ.
  await content.fetchDag(written.cid, { signal, linksOf: linksBesidesPieces })

  // The written files may have come from this machine's store, and would then count as sent.
  await completeRef(deps.state.pinning(), opened.resolved, { cid: written.cid, signal })

  using lease = store.lease(`get ${ref}`, { isForPin: true })
  await using writer = store.writer(lease)
  const readBytes = await storeWritten({ reader: content, store, writer }, written, { reference, signal, onProgress })
  await writer.flush({ signal })

  const request = { defaultLabel: defaultLabelOf(ref), maxSize }
  const pin = (cid: CID) => pinContent(deps.state.pinning(), cid, request, { signal })
  const info = await fetchAndPin(deps, opened, { keepsReferences: reference }, pin)

  const pinned: Got = { ...got, pinned: true, ...copiesAdded(info) }
  return reference ? withNote(pinned, secondCopyNote(got.size - readBytes)) : pinned
}

/** It has the code of its cause. */
class PinStepError extends CodedError {}

/** Makes a failure after the files were written say that they are complete. */
export function writtenButUnpinned({ path }: Got, cause: unknown): Error {
  const message = `'${path}' was written completely, but is not pinned: ${sentenceOf(cause)}`
  if (!(cause instanceof CodedError)) return new Error(message, { cause })

  return new PinStepError(cause.code, message, { retryable: cause.retryable, cause })
}

function secondCopyNote(copiedBytes: number): string | undefined {
  if (copiedBytes <= limits.smallPinBytesMax) return undefined

  return `${formatSize(copiedBytes)} of it is in the store as well, because it was stored already or has no raw leaves`
}

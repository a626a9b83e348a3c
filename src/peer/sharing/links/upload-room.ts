// What a guest uploads is a stranger's content (content/store/room.ts). It needs room in the store, and again in the
// folder's directory.
import { useFallback } from '../../../base/failures.ts'
import { diskSpace } from '../../../content/store/disk-space.ts'
import type { DiskRoom } from '../../../content/store/room.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { NodeError } from '../../home/errors.ts'

export const diskFull = (): NodeError =>
  new NodeError('UPLOADS_FULL', 'the disk of the machine that runs potluck is too full for this upload')

/** Throws UPLOADS_FULL. */
export async function requireRoom(
  room: Pick<DiskRoom, 'fitsStranger'>,
  folder: OpenFolder,
  { storeBytes, fileBytes }: { storeBytes: number; fileBytes: number },
): Promise<void> {
  if (!(await room.fitsStranger(storeBytes))) throw diskFull()

  const { path } = folder.options
  if (path === undefined || fileBytes === 0) return

  // The folder waits for a missing disk, and the store keeps the file meanwhile.
  const space = await diskSpace(path).catch(useFallback)
  const neededBytes = fileBytes + folder.disk.status().missing.bytes
  if (space && !(await room.fitsStranger(neededBytes, () => diskSpace(path)))) throw diskFull()
}

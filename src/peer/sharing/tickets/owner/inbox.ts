// Passes a guest's files to an upload link. The answer for each file, its *receipt*, has only the kind of a failure,
// because the message may name local paths.
import { codeOf } from '../../../../base/errors.ts'
import { type Dialog, fileHeaders, guestAnswers, type Receipt, receipts } from '../messages.ts'
import type { Offer } from './offer.ts'

const pieceBytes = 64 * 1024
const receiptsByCode: Record<string, Receipt> = { NAME_INVALID: 'name', LINK_FULL: 'full', LINK_ENDED: 'ended' }

export async function receiveFiles(
  dialog: Dialog,
  receive: NonNullable<Offer['receive']>,
  signal: AbortSignal,
): Promise<void> {
  await dialog.say(guestAnswers, { kind: 'ready', keepsPaths: true })

  while (!(await dialog.reader.atEnd())) {
    const { name, sizeBytes, path, mtimeMs, isDirectory } = await dialog.hear(fileHeaders)
    let unreadBytes = 0

    // The link asks for the first bytes only once it has accepted the name and the size.
    const content = async function* (): AsyncGenerator<Uint8Array> {
      await dialog.say(receipts, 'ok')

      unreadBytes = sizeBytes
      while (unreadBytes > 0) {
        const piece = await dialog.reader.exact(Math.min(unreadBytes, pieceBytes))
        unreadBytes -= piece.byteLength
        yield piece
      }
    }

    const file = isDirectory ? {} : { sizeBytes, mtimeMs, content: content() }
    const receipt = await receive({ name: path ?? name, ...file }, { signal }).then(
      (): Receipt => 'ok',
      (error: unknown) => receiptsByCode[codeOf(error) ?? ''] ?? 'unavailable',
    )
    await dialog.say(receipts, receipt)
    // After a failure in the middle of a file, its remaining bytes would be read as the next header.
    if (unreadBytes > 0) return
  }
}

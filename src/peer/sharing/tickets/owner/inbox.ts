// Passes a guest's files to an upload link. The answer for each file, its *receipt*, has only the kind of a failure,
// because the message may name local paths.
import { codeOf } from '../../../../base/errors.ts'
import type { Resumption } from '../../links/partial-uploads.ts'
import {
  type Dialog,
  fileHeaders,
  guestAnswers,
  type Receipt,
  receipts,
  resumeAnswers,
  resumeOffers,
} from '../messages.ts'
import type { Offer } from './offer.ts'

const pieceBytes = 64 * 1024
const receiptsByCode: Record<string, Receipt> = { NAME_INVALID: 'name', LINK_FULL: 'full', LINK_ENDED: 'ended' }

export async function receiveFiles(
  dialog: Dialog,
  receive: NonNullable<Offer['receive']>,
  signal: AbortSignal,
): Promise<void> {
  await dialog.say(guestAnswers, { kind: 'ready', keepsPaths: true, resumes: true })

  while (!(await dialog.reader.atEnd())) {
    const { name, sizeBytes, path, mtimeMs, isDirectory, id } = await dialog.hear(fileHeaders)
    let unreadBytes = 0

    const accept = async (): Promise<void> => {
      await dialog.say(receipts, 'ok')
      unreadBytes = sizeBytes
    }

    const offer: Resumption['offer'] = async (beginning) => {
      await accept()
      await dialog.say(resumeOffers, { beginning })
      if (!beginning) return false

      const { continues } = await dialog.hear(resumeAnswers, { signal })
      if (continues) unreadBytes -= beginning.sizeBytes
      return continues
    }
    const interrupt = (): void => dialog.channel.abort(new Error('the file is being sent again'))
    const resumption = id === undefined ? undefined : { id, offer, interrupt }

    // The link makes its offer, or asks for the first bytes, only once it has accepted the name and the size.
    const content = async function* (): AsyncGenerator<Uint8Array> {
      if (!resumption) await accept()

      while (unreadBytes > 0) {
        const piece = await dialog.reader.exact(Math.min(unreadBytes, pieceBytes))
        unreadBytes -= piece.byteLength
        yield piece
      }
    }

    const file = isDirectory ? {} : { sizeBytes, mtimeMs, content: content(), resumption }
    const receipt = await receive({ name: path ?? name, ...file }, { signal }).then(
      (): Receipt => 'ok',
      (error: unknown) => receiptsByCode[codeOf(error) ?? ''] ?? 'unavailable',
    )
    await dialog.say(receipts, receipt)
    // After a failure in the middle of a file, its remaining bytes would be read as the next header.
    if (unreadBytes > 0) return
  }
}

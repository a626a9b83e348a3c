// Says what synchronizing a directory would download from a cloud service, and gets the user's consent.
import type { Abortable } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { platform } from '../../../base/platform.ts'
import { counted, formatSize } from '../../../core/units.ts'
import { describeError, NodeError } from '../../home/errors.ts'
import type { Environment } from '../../node/online.ts'

/**
 * Returns warnings about files that are stored only in a cloud. With `download: false`, it throws DOWNLOAD_NEEDED if
 * any would be downloaded. On systems without cloud placeholders it only warns, because files that look cloud-only
 * there may merely be sparse.
 */
export async function checkDownloads(
  environment: Environment,
  path: string,
  { download, signal }: Abortable & { download: boolean | undefined },
): Promise<string[]> {
  const count = await environment.countEvicted?.(path, { signal })
  if (!count) return []

  const { files, bytes, stubs, isPartial } = count
  const atLeast = isPartial ? 'at least ' : ''
  const amount = `${atLeast}${counted(files, 'file')} (${formatSize(bytes)})`
  const notes: string[] = []
  if (stubs > 0)
    notes.push(
      `iCloud has evicted ${atLeast}${counted(stubs, 'file')}, which cannot be shared until downloaded in Finder`,
    )
  if (files === 0 || download) return notes

  const mayRefuse = platform.hasPlaceholders && download !== undefined
  if (!mayRefuse) return [`${amount} may be stored only in a cloud, and will be downloaded`, ...notes]

  throw new NodeError('DOWNLOAD_NEEDED', `synchronizing '${path}' downloads ${amount} stored only in a cloud`)
}

/**
 * Runs `attempt`, and asks the user first if it would download files from a cloud. If nobody can be asked, as in a
 * script, it proceeds with a warning. Throws DOWNLOAD_NEEDED if the user declines.
 */
export async function withDownloadConsent<T>(
  attempt: (download?: boolean) => Promise<T>,
  agrees: (sentence: string) => Promise<boolean | undefined>,
): Promise<T> {
  if (!platform.hasPlaceholders) return await attempt()

  try {
    return await attempt(false)
  } catch (error) {
    if (describeError(error).code !== 'DOWNLOAD_NEEDED') throw error

    const answer = await agrees(sentenceOf(error))
    if (answer === false) throw new NodeError('DOWNLOAD_NEEDED', 'nothing was downloaded')
    return await attempt(answer)
  }
}

// `maxSize`: bounds what an operation takes from a stranger. Only the bytes of real blocks count, because the sizes
// that a DAG states may be false.
import type { CID } from 'multiformats/cid'
import type { LongOptions } from '../../../api/operation.ts'
import type { Abortable } from '../../../base/abort.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { walkDagWithRepeats } from '../../../content/files/read/dag.ts'
import type { BlockReader } from '../../../core/ports.ts'
import type { Progress } from '../../../core/progress.ts'
import { formatSize } from '../../../core/units.ts'

export interface SizeLimit {
  maxSize?: number | undefined
}

/** Throws DAG_TOO_LARGE. */
export function requireWithin({ maxSize }: SizeLimit, sizeBytes: number): void {
  if (maxSize !== undefined && sizeBytes > maxSize) throw tooLarge(maxSize)
}

/** Returns options whose signal aborts with DAG_TOO_LARGE as soon as `phase` has taken more than `maxSize`. */
export function withFetchLimit<Options extends LongOptions & SizeLimit>(
  options: Options,
  phase: 'fetching' | 'reading' = 'fetching',
): Options {
  const { maxSize, signal } = options
  if (maxSize === undefined) return options

  const limit = new AbortController()
  const onProgress = (progress: Progress): void => {
    if (progress.phase === phase && progress.done > maxSize) limit.abort(tooLarge(maxSize))
    options.onProgress?.(progress)
  }

  const signals = signal ? [signal, limit.signal] : [limit.signal]
  return { ...options, onProgress, signal: AbortSignal.any(signals) }
}

/** Counts a block each time that it is linked: a few blocks can fill a disk when they are written out. */
export async function requireWritable(reader: BlockReader, root: CID, options: SizeLimit & Abortable): Promise<void> {
  let sizeBytes = 0

  for await (const { bytes } of walkDagWithRepeats(reader, root, { signal: options.signal })) {
    sizeBytes += bytes.byteLength
    requireWithin(options, sizeBytes)
  }
}

function tooLarge(maxSize: number): FilesError {
  return new FilesError('DAG_TOO_LARGE', `the content is larger than the allowed ${formatSize(maxSize)}`)
}

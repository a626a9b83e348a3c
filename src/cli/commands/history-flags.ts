// Reads `--at`, `--since` and `--snapshot`. The first two take a time or the label of a snapshot, and refuse a value
// that is both. Any member can create a snapshot, so a label such as `yesterday` must not silently override a time.
import * as commands from '../../advice/commands.ts'
import type { Peer } from '../../api/operations.ts'
import { codeOf } from '../../base/errors.ts'
import { NodeError } from '../../peer/home/errors.ts'
import type { Output } from '../output.ts'
import { pastFlag } from '../typed-flags.ts'

interface Point {
  /** 0 for a snapshot. */
  atMs: number
  snapshot: string | undefined
}

/**
 * Resolves the flags to a time or a snapshot. `typed` is the value of `--at` or `--since`, and `label` is the value of
 * `--snapshot`; exactly one must be given. Throws REQUEST_INVALID.
 */
export async function pointInHistory(
  { peer, output, signal }: { peer: Peer; output: Pick<Output, 'say'>; signal: AbortSignal },
  name: string,
  [flag, typed]: [flag: string, typed: string | undefined],
  label: string | undefined,
): Promise<Point> {
  if (typed === undefined) return { atMs: 0, snapshot: label }
  if (label !== undefined) throw new NodeError('REQUEST_INVALID', `give either ${flag} or --snapshot`)

  // Ignore errors: the operation that follows reports problems with the folder.
  const snapshots = await Array.fromAsync(peer.folders.snapshots(name, { signal })).catch(() => signal.throwIfAborted())
  const withoutIdSuffix = (text: string): string => text.normalize('NFC').replace(/@.*/, '')
  const isLabel = snapshots?.some((snapshot) => withoutIdSuffix(snapshot.label) === withoutIdSuffix(typed))

  // Warnings about the time would mislead if the text is meant as a label.
  const messages = isLabel ? { say: () => {} } : output
  let atMs: number
  try {
    atMs = pastFlag(messages, flag, typed)
  } catch (error) {
    if (isLabel) return { atMs: 0, snapshot: typed }
    if (!snapshots?.length || codeOf(error) !== 'REQUEST_INVALID') throw error

    const why = `${(error as Error).message}; no snapshot has that label either, as '${commands.folderSnapshots()}' shows`
    throw new NodeError('REQUEST_INVALID', why, { cause: error })
  }

  if (!isLabel) return { atMs, snapshot: undefined }
  throw new NodeError(
    'REQUEST_INVALID',
    `'${typed}' is both a time and a snapshot; use --snapshot for the snapshot, or ${flag} ${new Date(atMs).toISOString()} for the time`,
  )
}

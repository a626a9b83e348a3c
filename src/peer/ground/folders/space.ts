// Reports, for `status` and `doctor`, how much space a folder's history takes and whether the store is out of room.
import * as commands from '../../../advice/commands.ts'
import type { FolderInfo } from '../../../api/folders.ts'
import type { Abortable } from '../../../base/abort.ts'
import type { Trouble } from '../../../core/member.ts'
import { formatSize } from '../../../core/units.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { historyOfFolder } from '../../../folders/space/history-size.ts'
import { isHistoryToBlame } from '../../../folders/space/watch.ts'
import { NodeError } from '../../home/errors.ts'

const filesNamed = 5
const budgetLeastBytes = 1_000_000

type Space = Pick<FolderInfo, 'historyMax' | 'history' | 'shortage'>

/**
 * Measuring a folder's earlier versions is expensive. It is done only if the caller asks for it with `measures`, or if
 * the folder is short of disk space.
 */
export async function spaceOf(folder: OpenFolder, options: Abortable & { measures?: boolean }): Promise<Space> {
  const { historyMaxBytes } = folder.retention
  const budget = historyMaxBytes === undefined ? {} : { historyMax: historyMaxBytes }

  // A full disk either makes a folder lean, so that its files have no second copy in the store, or makes it wait. The
  // option `isShort` records the first case.
  const isLean = folder.options.isShort === true
  const lacksSpace = (): boolean => isLean || isWaitingForSpace(folder)

  const shouldMeasure = lacksSpace() || options.measures
  if (!shouldMeasure) return budget

  const measured = await measureHistory(folder, options)
  // Ask again, since space may have been freed during the measurement.
  if (!lacksSpace()) return measured ? { ...budget, history: measured } : budget

  const history = measured ?? { size: 0, largest: [] }
  const topDirectory = folder.state.state.top
  const sizes = { currentBytes: topDirectory?.bytes ?? 0, historyBytes: history.size }
  // A lean folder always blames its history. A waiting one has a `headroom`, since that is what refused it space.
  const blamesHistory = isLean || isHistoryToBlame(sizes, await folder.headroom!.space())

  return { ...budget, history, shortage: shortageOf(folder.options.name, history, { isLean, blamesHistory }) }
}

function shortageOf(
  name: string,
  history: NonNullable<Space['history']>,
  { isLean, blamesHistory }: { isLean: boolean; blamesHistory: boolean },
): NonNullable<Space['shortage']> {
  const [largestFile] = history.largest
  const { what, mend } =
    blamesHistory && largestFile
      ? historyTrouble(name, { isLean, historyBytes: history.size, largestPath: largestFile.path })
      : fullDiskTrouble(name, { isLean })

  return { state: isLean ? 'lean' : 'waiting', why: what, mend }
}

/** The size of the earlier versions, and the files with the largest share. Undefined if they cannot be read. */
async function measureHistory(folder: OpenFolder, options: Abortable): Promise<FolderInfo['history']> {
  const ignoreUnlessAborted = (): void => options.signal?.throwIfAborted()
  const measured = await historyOfFolder(folder, options).catch(ignoreUnlessAborted)
  if (!measured) return undefined

  const largest = measured.files.slice(0, filesNamed).filter(({ bytes }) => bytes > 0)
  return {
    size: measured.bytes,
    largest: largest.map(({ path, bytes, versions }) => ({ path, size: bytes, versions: versions.length })),
  }
}

/** Throws REQUEST_INVALID. */
export function requireBudget(historyMax: unknown): void {
  if (historyMax === undefined || historyMax === 0) return
  // Refuse a tiny budget. The user has probably forgotten the unit, and it would delete the whole history.
  if (Number.isSafeInteger(historyMax) && Number(historyMax) >= budgetLeastBytes) return

  throw new NodeError(
    'REQUEST_INVALID',
    'the budget for versions must be at least 1 MB, such as 20GB, or 0 for no limit',
  )
}

/** True if the store has refused the folder space, and its disk reports a failure or missing files. */
function isWaitingForSpace({ headroom, options, disk }: OpenFolder): boolean {
  const { failure, missing } = disk.status()
  return headroom?.refused.has(options.id) === true && (failure !== undefined || missing.files > 0)
}

const diskIsFull = "the disk of this machine's store is full"

function leanText(name: string): string {
  return `${diskIsFull}, so the folder ${name} is lean here (its files have no second copy in the store)`
}

/** Describes a shortage that deleting earlier versions would not end. */
function fullDiskTrouble(name: string, { isLean }: { isLean: boolean }): Trouble {
  if (isLean)
    return { what: leanText(name), mend: 'free space on that disk; the folder then stores its copy again by itself' }

  return {
    what: `${diskIsFull}, so the folder ${name} is waiting for space`,
    mend: `free space on that disk, add another with '${commands.diskAdd('PATH')}', or store no second copy of the files with '${commands.folderSetLean(name)}'`,
  }
}

/** Describes a shortage for which deleting earlier versions would help. */
function historyTrouble(
  name: string,
  { isLean, historyBytes, largestPath }: { isLean: boolean; historyBytes: number; largestPath: string },
): Trouble {
  const history = `${formatSize(historyBytes)} of earlier versions, with the largest share from ${JSON.stringify(largestPath)}`
  const deleteVersions = `delete versions on all machines with '${commands.folderSetHistoryMax(name)}' or '${commands.folderPurge(name, largestPath)}'`

  if (isLean) {
    return {
      what: `${leanText(name)} until there is room: it has ${history}, which are left to other machines with proven copies`,
      mend: `free space on that disk, or ${deleteVersions}`,
    }
  }

  return {
    what: `${diskIsFull}, and the folder ${name} is waiting for space: no other online machine has a proven copy of its ${history}`,
    mend: `free space on that disk, start or add a machine with room, or ${deleteVersions}`,
  }
}

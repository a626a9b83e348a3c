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

/** Measures the folder's earlier versions only with `measures`, or if the folder is short of disk space. */
export async function spaceOf(folder: OpenFolder, options: Abortable & { measures?: boolean }): Promise<Space> {
  const { historyMaxBytes } = folder.retention
  const budget = historyMaxBytes === undefined ? {} : { historyMax: historyMaxBytes }

  // `isShort` is set if a full disk has made the folder lean, so that its files have no second copy in the store.
  const isLean = folder.options.isShort === true
  if (!isLean && !isWaitingForSpace(folder) && !options.measures) return budget

  const measured = await measureHistory(folder, options)
  if (!isLean && !isWaitingForSpace(folder)) return { ...budget, ...(measured && { history: measured }) }

  const history = measured ?? { size: 0, largest: [] }
  const sizes = { currentBytes: folder.state.state.top?.bytes ?? 0, historyBytes: history.size }
  const isHistory = isLean || isHistoryToBlame(sizes, await folder.headroom!.space())
  const trouble = troubleOf(folder.options.name, { isLean, isHistory, ...history })

  return { ...budget, history, shortage: { state: isLean ? 'lean' : 'waiting', why: trouble.what, mend: trouble.mend } }
}

/** The size of the earlier versions, and the files with the largest share. Undefined if they cannot be read. */
async function measureHistory(folder: OpenFolder, options: Abortable): Promise<FolderInfo['history']> {
  const measured = await historyOfFolder(folder, options).catch(() => options.signal?.throwIfAborted())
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

function isWaitingForSpace({ headroom, options, disk }: OpenFolder): boolean {
  const { failure, missing } = disk.status()
  return headroom?.refused.has(options.id) === true && (failure !== undefined || missing.files > 0)
}

/** `isHistory`: deleting earlier versions would help, so the text names them. */
function troubleOf(
  name: string,
  facts: { isLean: boolean; isHistory: boolean } & NonNullable<FolderInfo['history']>,
): Trouble {
  const { isLean, isHistory, size, largest } = facts
  const [largestFile] = largest
  const full = "the disk of this machine's store is full"
  const lean = `${full}, so the folder ${name} is lean here (its files have no second copy in the store)`

  if (!isHistory || !largestFile) {
    if (isLean) return { what: lean, mend: 'free space on that disk; the folder then stores its copy again by itself' }

    return {
      what: `${full}, so the folder ${name} is waiting for space`,
      mend: `free space on that disk, add another with '${commands.diskAdd('PATH')}', or store no second copy of the files with '${commands.folderSetLean(name)}'`,
    }
  }

  const history = `${formatSize(size)} of earlier versions, with the largest share from ${JSON.stringify(largestFile.path)}`
  const deleteVersions = `delete versions on all machines with '${commands.folderSetHistoryMax(name)}' or '${commands.folderPurge(name, largestFile.path)}'`
  if (isLean) {
    return {
      what: `${lean} until there is room: it has ${history}, which are left to other machines with proven copies`,
      mend: `free space on that disk, or ${deleteVersions}`,
    }
  }

  return {
    what: `${full}, and the folder ${name} is waiting for space: no other online machine has a proven copy of its ${history}`,
    mend: `free space on that disk, start or add a machine with room, or ${deleteVersions}`,
  }
}

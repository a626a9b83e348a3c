// Handles files that are dated before 1970. A folder admits such dates only if every member's version of potluck can
// store them. Until then the files are shared with the time 0, and a later scan shares their real dates.
import type { Abortable } from '../../../base/abort.ts'
import type { Read, ReadingDeps } from './reading.ts'

const placeholderMs = 0

export async function withEarlyDates({ state, mode }: ReadingDeps, all: Read[], options: Abortable): Promise<Read[]> {
  if (mode === 'receive' || !all.some(isEarly)) return all

  const isAdmitted = (await state.admitEarlyDates?.(options)) ?? true
  return all.map((read) => {
    const { inspected, item, unsent } = read
    if (item?.type !== 'file' || !isEarly(read)) return read
    if (!isAdmitted) return { ...read, item: { ...item, mtimeMs: placeholderMs }, unsent: ['early date', ...unsent] }

    const mtimeMs = item.mtimeMs === placeholderMs ? inspected.diskStat!.mtimeMs : item.mtimeMs
    return { ...read, item: { ...item, mtimeMs } }
  })
}

function isEarly({ inspected, item }: Read): boolean {
  if (item?.type !== 'file') return false

  // An item keeps its shared time while the file is unchanged, so it may still have the placeholder.
  const isItemEarly = item.mtimeMs < 0 || item.mtimeMs === placeholderMs
  return isItemEarly && inspected.diskStat!.mtimeMs < 0
}

// Handles files that are dated before 1970. Earlier releases could share such a file with the time 0, and a
// scan then shares its real date.
import type { Abortable } from '../../../base/abort.ts'
import type { Read, ReadingDeps } from './reading.ts'

const placeholderMs = 0

export async function withEarlyDates({ state, mode }: ReadingDeps, all: Read[], options: Abortable): Promise<Read[]> {
  if (mode === 'receive' || !all.some(isEarly)) return all

  await state.admitEarlyDates?.(options)
  return all.map((read) => {
    const { inspected, item } = read
    if (item?.type !== 'file' || !isEarly(read)) return read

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

// Recognizes renames that stand for a deletion: moves into a trash directory, and the backups that editors make while
// they save a file. Pure.

/**
 * The directories into which desktops, file servers and programs like Obsidian and digiKam move deleted files, such as
 * `.Trash/`, `.Trashes/`, `.Trash-1000/`, `.dtrash/`, `#recycle/` and `$RECYCLE.BIN/`.
 */
const inTrash = /(^|\/)([._]?d?trash(es|-\d+)?|[.#@$]recycle(\.bin)?)\//i
/**
 * The names that editors and office suites give the old file during a save, such as `a.txt~`, `a.bak`,
 * `a.txt___jb_old___` and `~a.doc`. They delete or replace it afterwards.
 */
const asBackup = /(~|\.(tmp|temp|bak|old|orig|backup)|___jb_old___|\/~[^/]*)$/i

/** The longest time between the steps of one save. */
export const saveMs = 10_000

const hasBackupName = (path: string): boolean => asBackup.test(`/${path}`)

export const isIntoTrash = (from: string, to: string): boolean => inTrash.test(to) && !inTrash.test(from)

export const isToBackup = (from: string, to: string): boolean => hasBackupName(to) && !hasBackupName(from)

/** True for a move into the trash, to a backup name, or into a directory with a backup name. */
export function isDiscarded(from: string, to: string): boolean {
  if (isIntoTrash(from, to)) return true

  const oldNames = new Set(from.split('/'))
  return to.split('/').some((name) => !oldNames.has(name) && hasBackupName(name))
}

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
/** Word and Excel give the old file a name like `~WRL0001.tmp` or `5A3C91F0.tmp`. */
const asOfficeBackup = /^(~WRL\d+|[\dA-F]{6,8})\.tmp$/

/**
 * The names that programs give a file until it is complete: hidden or marked ones (`.goutputstream-X1`, `~a.doc`), those
 * with a telling part (`tmpx1_yz`, `a-temp.pdf`, `a.part`, `new`), and the random ones of sed, perl and Excel.
 */
const asTemporary = [
  /^[.~#]|~$/,
  /(^|[^a-z])(tmp|temp([^a-z]|$))|(^|\.)(new|part|partial|swp|crdownload|download)$/i,
  /^(sed[A-Za-z\d]{6}|XX[A-Za-z\d]{6}|[\dA-F]{8})$/,
]

/** The longest time between the steps of one save. */
export const saveMs = 10_000

const hasBackupName = (path: string): boolean => asBackup.test(`/${path}`)

export const isTemporaryName = (name: string): boolean => asTemporary.some((pattern) => pattern.test(name))

export const isIntoTrash = (from: string, to: string): boolean => inTrash.test(to) && !inTrash.test(from)

export const isToBackup = (from: string, to: string): boolean => hasBackupName(to) && !hasBackupName(from)

/** True for the names that programs derive from `a.txt`, such as `a.txt~`, `.a.txt.x1Yz` and `a.txt___jb_tmp___`. */
export function isNamedAfter(original: string, name: string): boolean {
  const at = name.indexOf(original)
  if (at < 0 || name === original) return false

  const prefix = name.slice(0, at)
  const suffix = name.slice(at + original.length)
  return /^[.~#$_]*$/.test(prefix) && /^($|[.~#]|[-_]+(jb_|te?mp|new))/i.test(suffix)
}

/** True if the new path is a backup of this very item or of a parent, as `a.txt.bak` is for `a.txt`, but not `a.old`. */
export function isOwnBackup(from: string, to: string): boolean {
  const oldNames = from.split('/')
  const isOwn = (name: string): boolean => asOfficeBackup.test(name) || oldNames.some((old) => isNamedAfter(old, name))
  return to.split('/').some((name) => !oldNames.includes(name) && hasBackupName(name) && isOwn(name))
}

/** True for a move into the trash, to a backup name, or into a directory with a backup name. */
export function isDiscarded(from: string, to: string): boolean {
  if (isIntoTrash(from, to)) return true

  const oldNames = new Set(from.split('/'))
  return to.split('/').some((name) => !oldNames.has(name) && hasBackupName(name))
}

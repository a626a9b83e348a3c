// Checks a folder that every machine syncs in full: all disks have the same files, as far as their file systems allow,
// every file content that the sync engine had a chance to see can be restored, and no machine has reported a change
// that its user did not make.
import { nameOf, parentOf } from '../../../folders/disk/index/file-index.ts'
import { contentsSince } from '../../../folders/map/contents.ts'
import { wantedBetween } from '../../../folders/map/differences.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { Wanted } from '../../../folders/types.ts'
import type { Judged } from '../judged.ts'
import { programOf } from '../peer/program.ts'
import type { UserDisk } from './user-disk.ts'
import type { DisksWorkload } from './workload.ts'

/** The name of a check in the report. `judged.check` counts one case and may fail it; `judged.add` only counts. */
const sameChecker = 'all have the same'

export async function checkDisks({ stage, machines }: DisksWorkload, judged: Judged): Promise<void> {
  const members = stage.ledger.members()
  const roots = new Set(members.map((peer) => programOf(peer).folderOf(machines.folder)?.state.root))
  const isSame = roots.size === 1 && !roots.has(undefined)
  const sentence = `the folder is not open with the same state on all members (${roots.size} distinct states)`
  if (!judged.check(sameChecker, isSame, sentence)) return

  // The file contents that the folder must keep, as files or as versions.
  const owedTexts = new Set(members.flatMap(({ name }) => [...machines.get(name).disk.owed]))
  for (const peer of members) {
    const { name } = peer
    const program = programOf(peer)
    const folder = program.folderOf(machines.folder)!
    const { disk } = machines.get(name)

    const isApplied = folder.state.done === folder.state.root
    judged.check(sameChecker, isApplied, `${name} has not applied the folder's state to its directory`)
    judged.add(sameChecker, disk.tree.size)
    for (const difference of await differencesOf(folder, disk))
      judged.check(sameChecker, false, `${name} ${difference}`)

    // Expect one proven copy per member, because every machine here is a preferred holder of the folder.
    const [status] = await Array.fromAsync(program.peer.folders.status(machines.folder.name))
    const { state, copies } = status!.replication!
    const isProven = state === 'safe' && copies >= members.length
    judged.check('all copies are proven', isProven, `${name} reports '${state}' with ${copies} copies`)

    const keptTexts = new Set<string>()
    for await (const cid of contentsSince(folder.state.nodes, undefined, folder.state.state)) {
      keptTexts.add(Buffer.from(peer.disk.blocks.read(cid) ?? []).toString())
    }
    for (const text of owedTexts) {
      judged.check('no text is lost', keptTexts.has(text), `${name} has no file or version with '${text}'`)
    }
  }
}

/**
 * Lists the differences between a directory and the folder's state, and any error in the sync status. If the file
 * system treats two names as equal, one must be written and the other reported as missing. A name that the file system
 * refuses must be reported as missing too. If the file system ignores Unicode forms, directories that differ only in
 * form must be merged. `lost`: CIDs that a fault has destroyed on every machine.
 */
export async function differencesOf(
  { state, disk: syncEngine }: Pick<OpenFolder, 'state' | 'disk'>,
  user: UserDisk,
  lost: ReadonlySet<string> = new Set(),
): Promise<string[]> {
  const { missing, why } = syncEngine.status()
  const { tree, files } = user
  const wantedEntries = await Array.fromAsync(wantedBetween(state.nodes, undefined, state.state.top))

  const isOnDisk = ({ path, item }: Wanted): boolean => {
    const expected = item?.type === 'folder' ? null : `${item?.cid}`
    return tree.get(user.normalized(path)) === expected
  }
  const presentEntries = wantedEntries.filter(isOnDisk)
  const absentEntries = wantedEntries.filter((wanted) => !isOnDisk(wanted))

  const sentences: string[] = []
  for (const { path, item } of storableAmong(absentEntries, presentEntries, files)) {
    const isLost = item?.type === 'file' && lost.has(`${item.cid}`)
    if (isLost) continue
    sentences.push(tree.has(user.normalized(path)) ? `has the wrong content at ${path}` : `lacks ${path}`)
  }

  const wantedPaths = new Set(wantedEntries.map(({ path }) => user.normalized(path)))
  for (const path of tree.keys()) {
    if (!wantedPaths.has(path)) sentences.push(`has ${path} on disk, but not in the folder's state`)
  }

  const lacksFiles = absentEntries.length > 0
  const reportsMissing = missing.files > 0
  const isReportWrong = lacksFiles !== reportsMissing
  if (isReportWrong || why) {
    sentences.push(`reports ${missing.files} missing files: ${why ?? missing.why}`)
  }
  return sentences
}

/**
 * The absent entries that the file system could have stored. It cannot store an entry whose name it refuses or treats
 * as equal to that of a present entry, nor anything below such an entry. Parents must come before their contents.
 */
function storableAmong(
  absentEntries: readonly Wanted[],
  presentEntries: readonly Wanted[],
  files: UserDisk['files'],
): Wanted[] {
  const occupiedKeys = new Set(presentEntries.map(({ path }) => files.keyOf(path)))
  const unstorablePaths = new Set<string>()
  const storable: Wanted[] = []

  for (const entry of absentEntries) {
    const { path } = entry
    const isUnstorable =
      occupiedKeys.has(files.keyOf(path)) ||
      Boolean(files.personality.refusalOf(nameOf(path))) ||
      unstorablePaths.has(parentOf(path))
    if (isUnstorable) unstorablePaths.add(path)
    else storable.push(entry)
  }
  return storable
}

/** Checks that each machine has reported some changes, and only those that its user made. */
export function checkReports({ stage, machines }: DisksWorkload, judged: Judged): void {
  const checker = 'only changes of users are reported'
  for (const { name } of stage.ledger.members()) {
    const { inventions: falseReports, checked: reportCount } = machines.get(name).disk
    judged.add(checker, reportCount)

    if (reportCount === 0) {
      judged.check(checker, false, `${name} reported nothing`)
      continue
    }
    for (const what of falseReports) judged.check(checker, false, `${name} reported ${what}`)
  }
}

// `potluck import --from-kubo`: moves a Kubo node in, and says what stays behind and whether Kubo is still needed.
import { resolve } from 'node:path'
import * as commands from '../../advice/commands.ts'
import type { KuboImported, LeftBehind } from '../../api/kubo-import.ts'
import type { Progress } from '../../core/progress.ts'
import { counted, formatSize } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { expandPath } from '../../peer/home/local-path.ts'
import type { Context } from '../context.ts'
import { oneLine } from '../output.ts'

export const kuboFlags: [flag: string, explain: string][] = [
  ['--from-kubo <url>', 'instead of files, copy the pins and the file tree of the Kubo whose RPC is at this URL'],
  ['--auth <secret>', "with --from-kubo: Kubo's login, as bearer:TOKEN or basic:USER:PASSWORD"],
  ['--repo <dir>', "with --from-kubo: also move the IPNS keys in Kubo's repository, such as ~/.ipfs"],
  ['--cluster-state <file>', "with --from-kubo: take names, copies and expiry from IPFS Cluster's state export"],
  ['--publish', 'with --from-kubo: publish every pin'],
  ['--private', 'with --from-kubo: the content is meant to stay unpublished'],
  ['--yes', 'with --from-kubo: confirm that the content of a private swarm may become public'],
  ['--skip-invalid', "with --from-kubo: go on although lines of Kubo's denylists could not be taken"],
  ['--dry-run', 'with --from-kubo: store nothing, and say what would be copied'],
]

type KuboFlags = {
  auth?: string
  repo?: string
  clusterState?: string
  publish?: true
  private?: true
  yes?: true
  skipInvalid?: true
  dryRun?: true
}

/** Throws IMPORT_INCOMPLETE after the report, if a denylist, a pin or an entry of the file tree could not be copied. */
export async function importKubo(context: Context, url: string, flags: KuboFlags): Promise<void> {
  const { output, signal } = context
  const { auth, publish, yes, skipInvalid, dryRun } = flags
  const repo = flags.repo === undefined ? undefined : resolve(expandPath(flags.repo))
  const clusterState = flags.clusterState === undefined ? undefined : resolve(expandPath(flags.clusterState))

  // This report says that no denylists were read. It must be seen before the content is public, so a bar will not do.
  const onProgress = (progress: Progress): void => {
    if (progress.phase === 'looking up' && progress.note) output.warn(progress.note)
    else output.progress(progress)
  }

  await using peer = await context.runningPeer()
  const options = {
    auth,
    repo,
    clusterState,
    publish,
    private: flags.private,
    yes,
    skipInvalid,
    dryRun,
    signal,
    onProgress,
  }
  const imported = await peer.importKubo(url, options)
  await output.result(imported, reportOf(imported, flags).join('\n'))

  if (imported.left.some(isDenylist))
    throw new NodeError(
      'IMPORT_INCOMPLETE',
      "nothing became public, because Kubo's denylists could not be taken whole; correct them, or repeat the command with --skip-invalid to serve what they may block",
    )

  const failedCount = imported.left.filter(({ kind }) => ['incomplete', 'unsupported', 'entry'].includes(kind)).length
  if (failedCount > 0)
    throw new NodeError(
      'IMPORT_INCOMPLETE',
      `${counted(failedCount, 'pin or file', 'pins or files')} could not be copied from Kubo`,
    )
}

const isDenylist = ({ kind }: LeftBehind): boolean => kind === 'denylist'

function reportOf(imported: KuboImported, { dryRun: isDryRun, private: isPrivate }: KuboFlags): string[] {
  const { copied, present, bytes, keys, left, unpinnedBlocks, notes } = imported
  const pins = counted(copied, 'pin')
  const summary = isDryRun ? `would copy ${pins}` : `copied ${pins} (${formatSize(bytes)})`
  const lines = [present > 0 ? `${summary}; potluck had ${present} already` : summary]

  for (const { key, name, value, note } of keys) {
    const line = `${isDryRun ? 'would move' : 'moved'} the IPNS key ${key}: ${name}${value === null ? '' : ` -> ${value}`}`
    lines.push(oneLine(note === undefined ? line : `${line} (${note})`))
  }

  lines.push(...left.map(leftLine))
  const isHeldBack = !isDryRun && imported.public && left.some(isDenylist)
  if (unpinnedBlocks === undefined && !isHeldBack)
    lines.push('stays behind: any unpinned blocks, which Kubo could not list')
  else if (unpinnedBlocks) lines.push(`stays behind: ${counted(unpinnedBlocks, 'unpinned block')}`)

  lines.push(...notes)
  if (!imported.public && !isPrivate)
    lines.push(
      'this run publishes nothing; repeat it with --publish to serve the pins to IPFS, or with --private if they are to stay unpublished',
    )
  if (!isDryRun) lines.push(verdictOf(imported))
  return lines
}

const kindTexts: Record<LeftBehind['kind'], string> = {
  incomplete: 'the incomplete pin',
  unsupported: 'the unsupported pin',
  entry: "the file tree's entry",
  direct: 'the direct pin',
  elsewhere: "IPFS Cluster's pin",
  expired: 'the expired pin',
  new: 'the new pin',
  key: 'the IPNS key',
  name: 'the content of the IPNS name',
  denylist: 'rules of the denylist',
}

function leftLine({ kind, cid, label, why }: LeftBehind): string {
  const subject = [kindTexts[kind], cid, label && `'${label}'`].filter(Boolean).join(' ')
  return oneLine(`stays behind: ${subject}: ${why}`)
}

function verdictOf({ complete, left, lackingCopies, unserved }: KuboImported): string {
  if (complete) return 'every pin has its copies and every IPNS key has moved: Kubo can be switched off'

  if (left.some(isDenylist)) return 'keep Kubo running: its denylists have not moved whole'

  const keyCount = left.filter(({ kind }) => kind === 'key').length
  const nameCount = left.filter(({ kind }) => kind === 'name').length
  const entryCount = left.filter(({ kind }) => kind === 'entry').length
  const pinCount = left.filter(({ kind }) => kind !== 'expired').length - keyCount - nameCount - entryCount
  const reasons: string[] = []
  if (pinCount > 0) reasons.push(`${counted(pinCount, 'pin has', 'pins have')} not moved`)
  if (entryCount > 0)
    reasons.push(`${counted(entryCount, 'entry of the file tree has', 'entries of the file tree have')} not moved`)
  if (keyCount > 0) reasons.push(`${counted(keyCount, 'IPNS key has', 'IPNS keys have')} not moved`)
  if (nameCount > 0) reasons.push(`${counted(nameCount, 'IPNS name')} would stop working`)
  if (unserved > 0) reasons.push(`${counted(unserved, 'pin is', 'pins are')} not served to IPFS`)
  if (lackingCopies > 0) {
    const advice = `see '${commands.status()}'; with fewer machines than copies, add one or lower the pins' copies`
    reasons.push(`${counted(lackingCopies, 'pin lacks', 'pins lack')} copies (${advice})`)
  }

  return `keep Kubo running: ${reasons.join(', and ')}; repeat this command to check again`
}

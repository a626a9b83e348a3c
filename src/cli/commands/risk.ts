// `potluck risk`: what would be lost if a machine died now, and what to do about it. It turns the typed report into
// sentences.
import * as commands from '../../advice/commands.ts'
import * as contentAdvice from '../../advice/content.ts'
import type { Obstacle, RiskFinding, RiskReport } from '../../api/risk.ts'
import { counted, describeDuration, formatSize } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { define, onPeer, type Register } from '../define.ts'
import { oneLine } from '../output.ts'

export const registerRisk: Register = (parent) =>
  define(parent, {
    name: 'risk',
    args: '[machine-or-zone]',
    summary: 'show what would be lost with this machine, another member or a whole zone; only proven copies count',
    flags: [['--zone <name>', 'select a zone, even if a machine has the same name']],
    examples: [
      'potluck risk',
      'potluck risk attic',
      'potluck risk home',
      'potluck --json risk | jq -e \'.verdict == "nothing"\'',
    ],
    action: onPeer(async ({ peer, output, signal }, [machine], flags) => {
      const zone = flags.zone as string | undefined
      const report = await peer.overview.risk(machine, { zone, signal })
      if (zone !== undefined && report.zone === undefined)
        throw new NodeError('PEER_OUTDATED', 'the running peer cannot check a zone; restart it with this release')
      const most = output.isVerbose ? report.itemsMax : itemsShown
      await output.result(
        report,
        [headline(report), ...report.findings.flatMap((one) => linesOf(one, most, report.zone !== undefined))].join(
          '\n',
        ),
      )
    }),
  })

const itemsShown = 10

function headline({
  verdict,
  self,
  machine,
  zone,
  machines = [],
  peerId,
  at,
  checked,
  proofAgeMs,
}: RiskReport): string {
  const died =
    zone === undefined
      ? `if ${self ? 'this machine' : (machine ?? peerId)} died`
      : oneLine(`if zone '${zone}' (${machines.join(', ')}) were destroyed`)
  if (verdict === 'loss') return `data would be lost ${died}`
  if (verdict === 'unknown') return `unknown: could not verify that nothing would be lost ${died}`
  const { folders, pins, names } = checked
  const scope = `${counted(folders, 'folder')}, ${counted(pins, 'pin')} and ${counted(names, 'name')}`
  const proof = `checked ${scope} at ${at}; copies were proven at most ${describeDuration(proofAgeMs)} ago`
  if (verdict === 'access')
    return `access would be lost ${died}: the data would survive, but you would lose the access described below (${proof})`
  return `nothing would be lost ${died} (${proof})`
}

function linesOf(finding: RiskFinding, most: number, isZone: boolean): string[] {
  const { severity, folder, count, items, obstacles, why } = finding
  const [what, advice] = describe(finding, isZone)
  const shown = items.slice(0, most)
  const isCut = shown.length > 0 && finding.kind !== 'versions' && finding.kind !== 'records' && count > shown.length
  return [
    '',
    `${severity}: ${folder === undefined ? '' : `in ${oneLine(folder)}, `}${what}${why ? ` (${oneLine(why)})` : ''}`,
    ...shown.map((item) => `    ${oneLine(item)}`),
    ...(isCut ? [`    and ${count - shown.length} more`] : []),
    ...obstacles.map((obstacle) => `  ${obstacleText(obstacle)}`),
    ...(advice ? [`  ${advice}`] : []),
  ]
}

function describe(
  { kind, severity, count, bytes, obstacles, kits, paper, folder, unreadable }: RiskFinding,
  isZone: boolean,
): [what: string, advice?: string] {
  const elsewhere = isZone ? 'in another zone' : 'on another machine'
  const addOne = isZone
    ? `add a machine in another house with '${commands.inviteToZone()}'; '${commands.status()}' then lists any content that is not copied there`
    : `add a machine with '${commands.invite()}', and keep '${commands.configCopies()}' at 2 or more`
  const hasCandidate = obstacles.some(({ reason }) => reason !== 'lean')
  const advice = hasCandidate ? '' : addOne
  const exposed = (word: string): [string, string] => [
    `${counted(count, word)}${bytes > 0 ? ` (${formatSize(bytes)})` : ''} without ${severity === 'loss' ? 'a' : 'a proven'} copy ${elsewhere}`,
    advice,
  ]
  const texts: Record<RiskFinding['kind'], [string, string?]> = {
    files: unreadable
      ? [
          `${counted(count, 'file')} cannot be read even now`,
          hasCandidate ? '' : `'${commands.status()}' says what to do`,
        ]
      : exposed('file'),
    versions: exposed('earlier version'),
    pins: exposed('pin'),
    names: exposed('name'),
    blockstore: [exposed('unpinned block')[0], contentAdvice.pinBlockstoreData],
    encrypted: [`encrypted data of ${exposed('private folder')[0]}`, advice],
    changes: [`the latest changes have no proven copy ${elsewhere}`, 'check again in a moment'],
    staged: ['changes in a mount are not shared yet', `close the files in it, and run '${commands.wait()}'`],
    unscanned: [
      'changes on the disk have not all been read yet',
      `check again once '${commands.folderStatus()}' shows that the scan has finished`,
    ],
    paused: [
      'changes on the disk are not being read',
      `see '${commands.folderStatus()}'; '${commands.folderResume('NAME')}' ends a pause`,
    ],
    unshareable: [`${counted(count, 'file')} cannot be shared`, `'${commands.folderStatus()}' gives the reasons`],
    localChanges: [`${counted(count, 'local change')} in a receive-only folder`, 'copy them into a folder that sends'],
    records: [`${counted(count, 'record')} of folders and pins without a current copy ${elsewhere}`, addOne],
    soleReader: [
      severity === 'unknown'
        ? 'no other reader of this private folder is online'
        : `no ${isZone ? 'machine in another zone' : 'other machine'} can read ${folder === undefined && isZone ? 'one of the private folders' : 'this private folder'}, ${severity === 'loss' ? (paper === 'outdated' ? 'and no recovery kit has the current address of a copy that would survive' : 'and no recovery key of it was ever printed') : `so its recovery key ${kits ? 'or a kit ' : ''}is the only way to restore it`}`,
      kits
        ? `keep the page of the kit ${kits.join(' or ')} elsewhere, and try it with '${commands.kitCheck()}'`
        : paper === 'unrecorded'
          ? `there is no record that its recovery key was printed: try the key that you keep with '${commands.folderRecover()}' on another machine, or print a kit with '${commands.kitCreate()}'`
          : `keep the page of '${commands.kitCreate()}' or the output of '${commands.folderKey()}' elsewhere, or add a reader with '${commands.folderGrant()}'`,
    ],
    soleAdmin: [
      severity === 'unknown'
        ? 'no other admin is online'
        : `${isZone ? 'all admins are in that zone' : 'that machine is the only admin'}: nobody could invite, forget or change roles any more`,
      `make another machine of your own an admin with '${commands.role('MACHINE', 'admin')}'`,
    ],
    unchecked: ['not everything could be checked'],
    remote: isZone
      ? [
          'the disks and private folders of other machines in that zone are not known to be safe',
          obstacles.length > 0 ? '' : 'run this command on one of them',
        ]
      : ['the disks and private folders of that machine cannot be checked from here', `run '${commands.risk()}' there`],
  }
  return texts[kind]
}

function obstacleText({ reason, machine, peerId }: Obstacle): string {
  const name = machine ?? peerId ?? 'another machine'
  return {
    offline: `${name} is offline: start it`,
    copying: `${name} is still copying or verifying: check again later`,
    unproven: `${name} may have a copy, but it has not been proven recently: run '${commands.doctor()}' there`,
    full: `${name} has no room: '${commands.doctor()}' there shows whether its capacity is reached or a disk is full or missing`,
    lean: `the files on ${name} do not count, because the folder is lean or partial there`,
    untracked: 'no machine that is online tracks these copies: start the others',
    plain: `${name} is a storage machine, and keeps only private folders: run '${commands.folderSetPrivate('NAME')}'`,
    exposed: `${name} also has data that is not known to be safe: run this command on ${name} for details`,
    silent: `${name} gave no answer: start it, or update it if it runs an earlier release`,
  }[reason]
}

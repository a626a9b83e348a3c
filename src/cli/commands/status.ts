// `potluck status`: shows the state of this peer or of one pin, or previews what a membership change would copy. The
// peer's state can also be shown while no peer is running. The *verdict* is the first line, which says whether the data
// is safe; it reports the first of the `findings`. A `mend` is the advice on how to fix something.

import * as commands from '../../advice/commands.ts'
import * as memberAdvice from '../../advice/members.ts'
import type { CheckResult, Status } from '../../api/peer.ts'
import { systemClock } from '../../base/clock.ts'
import { counted, formatSize, formatTime, givenSize } from '../../core/units.ts'
import { isAboutIpns } from '../../peer/findings/causes.ts'
import { waitingText } from '../../peer/health/findings/sentences.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { mountLine } from '../../peer/mounts/text.ts'
import { strictStopText } from '../confirm-forget.ts'
import type { Context } from '../context.ts'
import { define, type Register } from '../define.ts'
import { oneLine } from '../output.ts'
import { pinPage, previewText, unpinnedWarning } from '../pin-text.ts'
import { storageNotes } from './count-notes.ts'
import { lockedLines } from './folder-snapshots.ts'

export const registerStatus: Register = (parent) =>
  define(parent, {
    name: 'status',
    args: '[ref]',
    summary: 'show whether all data is replicated (--verbose adds peer details), or the state of one pin or folder',
    flags: [
      [
        '--preview <change>',
        'what would be copied if this peer left (leave) or moved to another zone (zone=NAME), or a member were forgotten (forget=PEER)',
      ],
    ],
    examples: [
      'potluck status',
      'potluck --verbose status',
      'potluck --json status',
      'potluck status bafy…',
      'potluck status --preview leave',
      'potluck status --preview forget=12D3KooW…',
      'potluck status --preview zone=cellar',
    ],
    async action(context, [ref], { preview }) {
      const { output, signal } = context

      if (preview !== undefined) {
        if (ref !== undefined)
          throw new NodeError('REQUEST_INVALID', '--preview covers all pins, and cannot be used with a REF')
        return await showPreview(context, String(preview))
      }

      await using peer = await context.readingPeer('status')
      if (ref === undefined) {
        const status = await peer.status({ signal })
        // If the home directory is missing, the status comes from a temporary one, whose path must not be shown.
        if (!status.running) status.home = context.home.path
        return await showStatus(context, status)
      }

      const pin = await peer.status(ref, { signal })
      if (!pin.folder) return await output.result(pin, pinPage(pin, systemClock.nowMs()))

      const { statusText } = await import('./folders.ts')
      await output.result(pin, statusText(pin.folder))
    },
  })

async function showPreview(context: Context, change: string): Promise<void> {
  const { output, signal } = context
  await using peer = await context.runningPeer()
  const previewed = await peer.status({ preview: change, signal })

  if (previewed.warning) output.say(`warning: ${previewed.warning}`)
  if (previewed.unpinned) output.say(unpinnedWarning(previewed.unpinned))
  if (previewed.strict) output.say(`warning: ${strictStopText(previewed.strict)}`)
  await output.result(previewed, previewText(previewed))
}

export async function showStatus(context: Context, status: Status): Promise<void> {
  const isTerminal = process.stdout.isTTY
  const text = context.output.isVerbose ? longText(status) : shortText(status, { isTerminal })
  await context.output.result(status, await context.adaptAdvice(text))
  await context.warnOfOlderPeer(status.version)
}

/**
 * The default output, five lines for a healthy member: whether the data is safe, how many machines are online, how much
 * this one stores, how it is reached, and which commands show more. On a terminal, a note may explain the amount.
 */
export function shortText(status: Status, { isTerminal = false } = {}): string {
  const { running, safety, members = 0, reachability, troubles = [], store } = status
  const mounts = (status.mounts ?? []).map(mountLine)
  if (!running) return [`${formatSize(store.bytes)} are stored in ${status.home}`, ...mounts, notRunning].join('\n')

  const lines: string[] = []
  if (safety) lines.push(`${verdictWord(safety, status)}: ${safety.message}`)
  if (safety?.mend) lines.push(`  ${safety.mend}`)

  if (status.problems && troubles.length > 0) lines.push(troubles.length === 1 ? 'PROBLEM:' : 'PROBLEMS:')
  lines.push(...troubles, ...offSiteLines(status, offSiteShown), ...kitLines(status), ...ipnsLines(status))
  for (const notice of status.notices ?? []) lines.push(`note: ${notice}`)

  if (status.leaving) lines.push(`this machine is leaving the cluster; '${commands.leave()}' finishes that`)
  if (members > 0) lines.push(machinesLine(status))
  lines.push(...(status.network === 'open' ? openPeerLines(status) : [storageLine(status)]))
  if (isTerminal) lines.push(...storageNotes(status))
  lines.push(...backlogLines(status), ...lockedLines(status.locked), ...mounts)
  if (status.publicGateway) lines.push(`the public gateway is at ${status.publicGateway}`)
  if (reachability) lines.push(reachability.why)

  lines.push(`more: '${commands.doctor()}', '${commands.statusVerbose()}'`)
  return lines.join('\n')
}

function machinesLine(status: Status): string {
  const { members = 0, membersAlive = 0 } = status
  if (members !== 1) {
    const verb = membersAlive === 1 ? 'is' : 'are'
    return `${membersAlive} of ${members} machines ${verb} online${awayText(status)}`
  }

  const isUnmet = status.findings?.some(({ cause }) => cause === 'unmet')
  return isUnmet ? 'no other machine of its cluster has answered yet' : 'this is the only machine in its cluster'
}

function storageLine({ name, replicas, store }: Status): string {
  if (!replicas) return `${name} has stored ${formatSize(store.bytes)}`
  return `${name} keeps ${formatSize(replicas.heldBytes)} for others, of the ${givenSize(replicas.capacity)} that it offers`
}

function openPeerLines({ name = 'this peer', store, connections = 0, bytesSent = 0 }: Status): string[] {
  return [
    `${name} is in the open network, and offers ${counted(store.pins, 'pin')} to anybody; it has stored ${formatSize(store.bytes)}`,
    `${counted(connections, 'peer')} connected, ${formatSize(bytesSent)} served since the start`,
  ]
}

const notRunning = `no peer is running: start one with '${commands.start()}'`
const offSiteShown = 5
const receiversShown = 5
const awayShown = 3

/** What is short of copies, and the progress of joins and of this machine's leave. */
function backlogLines(status: Status): string[] {
  const { short, receiving = [], replicas, partitionsToHandOver = 0 } = status
  const lines: string[] = []

  if (short && short.pins + short.folders > 0) {
    const counts = `${counted(short.pins, 'pin')} and ${counted(short.folders, 'folder')}`
    lines.push(`short of copies on online machines: ${short.isPartial ? 'at least ' : ''}${counts}`)
  }
  if (short?.uncounted)
    lines.push(`copies not counted yet: ${counted(short.uncounted, 'pin or folder', 'pins or folders')}`)

  for (const { peerId, bytes, membersToCompare } of receiving.slice(0, receiversShown)) {
    const records = membersToCompare > 0 ? [`records from ${counted(membersToCompare, 'member')}`] : []
    const content = bytes > 0 ? [`up to ${formatSize(bytes)} of content`] : []
    lines.push(`${peerId} has yet to receive ${[...records, ...content].join(' and ')}`)
  }
  if (receiving.length > receiversShown) lines.push(`${receiving.length} machines in all are receiving data`)

  if (status.leaving) {
    const content = formatSize(replicas?.bytesToHandOver ?? 0)
    lines.push(`still to hand off: ${counted(partitionsToHandOver, 'partition')} of records and ${content} of content`)
  }
  if (status.leaveCancelled) lines.push(`note: ${memberAdvice.leaveCancelled}`)

  return lines
}

function awayText({ membersAway: away = [] }: Status): string {
  if (away.length === 0) return ''

  const names = away.slice(0, awayShown).join(', ')
  const more = away.length > awayShown ? ` and ${away.length - awayShown} more` : ''
  return `; ${names}${more} ${away.length === 1 ? 'is' : 'are'} offline`
}

/** The advice to print a recovery kit, unless the verdict or a problem gives it already. */
function kitLines({ problems = [], findings = [] }: Status): string[] {
  const kit = findings.find(({ remedy }) => remedy?.action === 'printKit')
  if (!kit) return []

  const isVerdict = kit === findings[0]
  const isAmongProblems = problems.some(({ mend }) => mend === kit.mend)
  if (isVerdict || isAmongProblems) return []

  return [oneLine(`${kit.message}; ${kit.mend}`)]
}

/** The findings about IPNS keys and names that the verdict does not state. */
function ipnsLines({ safety, findings = [] }: Status): string[] {
  const unstated = findings.filter((finding) => isAboutIpns(finding) && !safety?.message.includes(finding.message))
  return unstated.map(({ message, mend }) => oneLine(`${message}; ${mend}`))
}

/** The lines about missing off-site copies, except one that the verdict has reported already. */
function offSiteLines({ offSite, findings }: Pick<Status, 'offSite' | 'findings'>, most: number): string[] {
  const isReportedAlready = ['offSite', 'offSitePending'].includes(findings?.[0]?.cause ?? '')
  const missing = offSite?.missing.slice(isReportedAlready ? 1 : 0) ?? []

  const lines = missing.slice(0, most).map(({ message }) => message)
  if (missing.length > most)
    lines.push(`more content has no up-to-date off-site copy: see '${commands.statusVerbose()}'`)
  for (const { message, mend } of offSite?.warnings ?? []) lines.push(`${message}; ${mend}`)

  return lines.map(oneLine)
}

function verdictWord({ ok, copying, unknown }: CheckResult, { findings = [] }: Status): string {
  if (!ok) return unknown ? 'NOT KNOWN' : 'NOT SAFE'
  if (unknown) return 'not known yet'
  if (copying) return 'not yet safe'

  return findings.some(({ cause }) => cause === 'oneCopy') ? 'one copy' : 'safe'
}

/** The output for `--verbose`. */
function longText(status: Status): string {
  const { store } = status
  const lines = [
    `potluck ${status.version}, home ${status.home}`,
    `store: ${counted(store.blocks, 'block')}, ${formatSize(store.bytes)} (${formatSize(store.referencedBytes)} by reference), ${counted(store.pins, 'pin')}`,
    ...(status.mounts ?? []).map(mountLine),
  ]
  if (!status.running) return [...lines, notRunning].join('\n')

  lines.push(
    ...networkLines(status),
    ...(status.network === 'open' ? openPeerLines(status) : [clusterLine(status)]),
    ...(status.troubles ?? []),
    ...offSiteLines({ offSite: status.offSite }, Number.POSITIVE_INFINITY),
    ...(status.notices ?? []),
    ...lockedLines(status.locked),
    ...backlogLines(status),
  )
  if (status.replicas) lines.push(replicasLine(status.replicas))
  if (status.waiting && status.waiting.pins > 0) lines.push(waitingText(status.waiting))
  lines.push(`sent ${formatSize(status.bytesSent ?? 0)}, received ${formatSize(status.bytesReceived ?? 0)}`)

  for (const worker of status.workers ?? []) {
    const failure = worker.failuresInARow > 0 ? ` (fails: ${worker.lastError})` : ''
    lines.push(`${worker.name}: ${worker.status}${failure}`)
  }

  return lines.join('\n')
}

function clusterLine({ membership, records = 0, hints, partitionsToHandOver = 0 }: Status): string {
  return `cluster: ${membership}; ${counted(records, 'record')} here, ${hints} kept for others, ${counted(partitionsToHandOver, 'partition')} to hand over`
}

function networkLines(status: Status): string[] {
  const { uptimeSeconds = 0, addresses = [], connections = 0, dhtServers = 0, reachability, relaying } = status

  const lines = [`peer ${status.peerId}, up ${formatTime(uptimeSeconds * 1000)}, ${status.network} network`]
  for (const address of addresses) lines.push(`  reached at ${address}`)
  if (status.publicGateway) lines.push(`  public gateway at ${status.publicGateway}`)
  if (reachability) lines.push(`reachability: ${reachability.why}`)

  lines.push(
    `${counted(connections, 'connection')} (${status.connectionsRelayed} through relays), ${counted(dhtServers, 'DHT server')} known`,
  )
  if (relaying?.serving) lines.push(relayingLine(relaying))

  return lines
}

function relayingLine({ reservations, circuits, relayedBytes }: NonNullable<Status['relaying']>): string {
  return `relays for ${counted(reservations, 'peer')}, ${counted(circuits, 'connection')} now, ${formatSize(relayedBytes)} since the start`
}

function replicasLine(replicas: NonNullable<Status['replicas']>): string {
  const { pins, heldBytes, reservedBytes, capacity, driven, underReplicated, bytesToHandOver } = replicas

  const parts = [`copies: ${counted(pins, 'pin')} here, ${formatSize(heldBytes)} of ${givenSize(capacity)}`]
  if (reservedBytes > 0) parts.push(`${formatSize(reservedBytes)} to come`)
  if (bytesToHandOver > 0) parts.push(`${formatSize(bytesToHandOver)} to hand over`)
  parts.push(`too few copies for ${underReplicated} of the ${driven} that this peer manages`)

  return parts.join(', ')
}

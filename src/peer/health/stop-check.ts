// `stop --check`: whether this member can stop without making anything unavailable. What cannot be verified now is a
// reason not to stop. It waits briefly for the copies of recent writes, and for the S3 uploads in progress.

import * as commands from '../../advice/commands.ts'
import type { StopCheck } from '../../api/peer.ts'
import type { RiskFinding, RiskReport } from '../../api/risk.ts'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { FreshProofs } from '../../content/pins/fresh-proofs.ts'
import type { RecordsObstacle } from '../../content/records/absence.ts'
import type { PeerId } from '../../core/peer.ts'
import { counted } from '../../core/units.ts'
import type { Uploads } from '../buckets/uploads.ts'
import { NodeError } from '../home/errors.ts'
import type { Components } from '../node/assemble.ts'
import type { MachineNames } from '../node/machines.ts'
import { newPatience, noPatience, type Patience } from './risk/patience.ts'

type Reason = StopCheck['reasons'][number]
type RecordsAndPins = Pick<Components, 'records' | 'pins'>
type Cluster = { components: Components; names: MachineNames; uploads: Uploads; clock: Clock }
type Waiting = { patience: Patience; proofs: FreshProofs; signal: AbortSignal }
type AssessRisk = (options: Waiting) => Promise<RiskReport>

export async function checkStop(cluster: Cluster, assessRisk: AssessRisk, signal: AbortSignal): Promise<StopCheck> {
  const { components } = cluster
  const { members } = components
  const instances = instancesOf(components)

  // `waitUntil` repeats a test for a limited time. If no other member is online, waiting is pointless: it tests once.
  const waitUntil = hasLivePeers(components) ? newPatience(cluster.clock, signal) : noPatience
  const reasonsForFailedCheck = (error: unknown): Reason[] => {
    signal.throwIfAborted()
    return [{ kind: 'unchecked', message: `the check is incomplete: ${sentenceOf(error)}`, peers: [] }]
  }

  const ofUploads = await uploadReasons(cluster.uploads, waitUntil)
  const waiting = { patience: waitUntil, proofs: new FreshProofs(), signal }
  const ofContent = await contentReasons(instances, assessRisk, waiting).catch(reasonsForFailedCheck)
  // The content may take minutes, so the quorums come last.
  const ofRecords = await recordReasons(cluster, instances, signal).catch(reasonsForFailedCheck)

  const reasons = [...ofRecords, ...ofContent, ...ofUploads]
  if (members.member(members.self)?.state === 'leaving') {
    const message = `it is leaving, which a restart would cancel; '${commands.leave()}' finishes that`
    reasons.unshift({ kind: 'leaving', message, peers: [] })
  }

  const byMessage = new Map(reasons.map((reason) => [reason.message, reason]))
  return { ok: reasons.length === 0, reasons: [...byMessage.values()] }
}

/**
 * Plain content and the vault of private folders each have their own records and pins. Storage machines have only the
 * vault.
 */
function instancesOf(components: Components): RecordsAndPins[] {
  const { members, ledger } = components
  const instances: RecordsAndPins[] = []
  if (ledger.roleOf(members.self) !== 'storage') instances.push(components)

  const vault = components.vault()
  if (vault && !ledger.isEmpty) instances.push(vault)
  return instances
}

function hasLivePeers({ members }: Components): boolean {
  const others = members.members().filter(({ peer, state }) => peer !== members.self && state !== 'left')
  return others.some(({ liveness }) => liveness !== 'dead')
}

/** Throws STILL_NEEDED. */
export function requireMayStop({ ok, reasons }: StopCheck): void {
  if (ok) return

  const why = reasons.map(({ message }) => message).join('; ')
  throw new NodeError('STILL_NEEDED', `do not stop this member now: ${why}`, { retryable: true })
}

/** An unfinished upload is stored on one member. Only the active ones count: an abandoned one stays for a day. */
async function uploadReasons(uploads: Uploads, waitUntil: Patience): Promise<Reason[]> {
  const activeIds = (): string[] =>
    uploads
      .multipart()
      .filter((upload) => uploads.isActive(upload))
      .map(({ id }) => id)
  const idsAtStart = new Set(activeIds())
  const remaining = (): number => activeIds().filter((id) => idsAtStart.has(id)).length

  if (await waitUntil(async () => remaining() === 0)) return []

  const message = `clients could not continue ${counted(remaining(), 'active S3 upload')} until this member is back`
  return [{ kind: 'uploads', message, peers: [] }]
}

const messagesByObstacle: Record<RecordsObstacle['kind'], string> = {
  quorum: 'some records would have no quorum',
  majority: 'strict operations and S3 writes would have no majority',
  transition: 'the votes of strict operations are still moving after a change of members',
  handoff: 'records are still on their way to other members',
}

async function recordReasons(
  cluster: Cluster,
  instances: readonly RecordsAndPins[],
  signal: AbortSignal,
): Promise<Reason[]> {
  const { members } = cluster.components
  // No other member needs the quorums of a lone machine. Its data is reported as content.
  if (members.members().every(({ peer, state }) => peer === members.self || state === 'left')) return []

  const named = (peers: readonly PeerId[], state: string): string[] =>
    peers.map((peer) => `${cluster.names.get(peer) ?? peer} ${state}`)
  const obstacles = await Promise.all(instances.map(({ records }) => records.obstaclesToAbsence(signal)))

  return obstacles.flat().map(({ kind, silent, behind }) => {
    const causes = [...named(silent, 'does not answer'), ...named(behind, 'has not caught up')]
    if (causes.length === 0 && (kind === 'quorum' || kind === 'majority'))
      causes.push('that takes at least three members with space, and three copies')

    const message = causes.length > 0 ? `${messagesByObstacle[kind]} (${causes.join(', ')})` : messagesByObstacle[kind]
    return { kind, message, peers: [...silent, ...behind] }
  })
}

/** The other kinds of risk concern rights, or local files that no other member can read now either. */
const nounsByRiskKind: Partial<Record<RiskFinding['kind'], string>> = {
  files: 'files',
  versions: 'earlier versions',
  changes: 'the latest changes',
  pins: 'pins',
  names: 'names',
  records: 'records',
  encrypted: 'private folders',
  blockstore: 'unpinned blocks',
}

async function contentReasons(
  instances: readonly RecordsAndPins[],
  assessRisk: AssessRisk,
  waiting: Waiting,
): Promise<Reason[]> {
  const { findings } = await assessRisk(waiting)
  const reasons = findings.flatMap((finding) => reasonOf(finding) ?? [])
  if (reasons.length > 0) return reasons

  // The report goes by the cluster's records. This goes by the copies here, and audits those that it has not covered.
  let count = 0
  for (const { pins } of instances) count += await pins.countOnlyHere(waiting)
  if (count === 0) return []

  const message = `no other member could prove a copy of ${counted(count, 'pin or folder', 'pins or folders')} now`
  return [{ kind: 'content', message, peers: [] }]
}

function reasonOf({ kind, severity, count, folder, obstacles, why, unreadable }: RiskFinding): Reason | undefined {
  const peers = [...new Set(obstacles.flatMap(({ peerId }) => peerId ?? []))]
  const ofFolder = folder === undefined ? '' : ` of the folder ${folder}`

  if (kind === 'unchecked') {
    const cause = why ?? 'too few members answered'
    return { kind, message: `the check${ofFolder} is incomplete: ${cause}`, peers }
  }
  if (kind === 'soleReader') return { kind: 'content', message: soleReaderMessage(folder, severity), peers }

  const noun = nounsByRiskKind[kind]
  if (!noun || unreadable) return undefined

  // For example: "files of the folder photos have no proven copy on another member that answers (3, see '…')".
  const advice = `see '${commands.risk()}'`
  const details = count > 0 ? `${count}, ${advice}` : advice
  const message = `${noun}${ofFolder} have no proven copy on another member that answers (${details})`
  return { kind: 'content', message, peers }
}

function soleReaderMessage(folder: string | undefined, severity: RiskFinding['severity']): string {
  const subject = folder === undefined ? 'a private folder' : `the folder ${folder}`
  if (severity === 'unknown') return `no other reader of ${subject} is online`

  const grantCommand = commands.folderGrant(folder ?? 'NAME', 'MACHINE')
  return `no other reader of ${subject} exists; '${grantCommand}' adds one`
}

// The decisions of the risk report: whether a group, pin or record survives the loss of one machine, and the verdict. Pure.
// Only a proof from another machine that answers makes something `proven`; missing evidence makes it `unknown`.
import type { Obstacle, RiskFinding, RiskReport } from '../../api/risk.ts'
import type { PeerId } from '../../core/peer.ts'
import type { ReportedHolder } from '../../pins/messages.ts'
import type { RecordCopy } from '../../records/types.ts'
import { riskLimits } from './limits.ts'

/** In rising order of danger. `proven` also stands for what the machine has no part in. */
export const levels = { proven: 0, unknown: 1, loss: 2 } as const
export type Level = (typeof levels)[keyof typeof levels]

export interface Exposure {
  level: Level
  obstacles: Obstacle[]
}

export interface Scenario {
  /** The machine that dies. */
  target: PeerId
  /** Members that did not answer during this check, although they may not have been declared dead yet. */
  silent: ReadonlySet<PeerId>
}

/** What is known about the copies of a group or whole pin. */
export interface CopyEvidence {
  /** Undefined without a driver's report on the current revision. */
  holders: readonly Pick<ReportedHolder, 'peer' | 'state'>[] | undefined
  /** The driver has not seen the current revision yet. */
  isBehind: boolean
  /** Machines that may have kept their own copy when they added it. Nobody audits that. */
  keepers: readonly PeerId[]
  /** Other machines that may have some of its blocks. */
  involved: readonly PeerId[]
}

const proven: Exposure = { level: levels.proven, obstacles: [] }

const reasons: Record<ReportedHolder['state'], Obstacle['reason']> = {
  // Only for a holder that is silent.
  held: 'offline',
  away: 'offline',
  fetching: 'copying',
  asked: 'copying',
  failing: 'unproven',
  full: 'full',
}

export function exposureOfCopies(evidence: CopyEvidence, { target, silent }: Scenario): Exposure {
  const { holders, isBehind, keepers, involved } = evidence
  if (!holders) return { level: levels.unknown, obstacles: [{ reason: isBehind ? 'copying' : 'untracked' }] }
  const others = holders.filter(({ peer }) => peer !== target)
  if (others.some(({ peer, state }) => state === 'held' && !silent.has(peer))) return proven
  const assigned = holders.flatMap(({ peer, state }) => (state === 'full' ? [] : [peer]))
  if (![...assigned, ...keepers, ...involved].includes(target)) return proven
  const unaudited = keepers.filter((peer) => peer !== target && !assigned.includes(peer))
  const obstacles = [
    ...others.map(({ peer, state }): Obstacle => {
      return { reason: silent.has(peer) && state !== 'full' ? 'offline' : reasons[state], peerId: peer }
    }),
    ...unaudited.map((peerId): Obstacle => ({ reason: 'unproven', peerId })),
  ]
  return { level: obstacles.some(({ reason }) => reason !== 'full') ? levels.unknown : levels.loss, obstacles }
}

/** `copies`: the members that have just sent the record. An outdated version is no copy. */
export function exposureOfRecord(copies: readonly RecordCopy[], { target, silent }: Scenario): Exposure {
  if (copies.some(({ peer, isCurrent }) => isCurrent && peer !== target)) return proven
  const obstacles = [...silent].flatMap((peerId): Obstacle[] =>
    peerId === target ? [] : [{ reason: 'offline', peerId }],
  )
  return { level: obstacles.length > 0 ? levels.unknown : levels.loss, obstacles }
}

/** Content whose record is lost may be found again, or may not. */
export function untracked({ level, obstacles }: Exposure): Exposure {
  return level === levels.proven ? proven : { level: levels.unknown, obstacles }
}

/** Whether a finding about records adds nothing to those about content: there is a loss, or the same machines are missing. */
export function repeats({ obstacles }: RiskFinding, content: readonly RiskFinding[]): boolean {
  const named = new Set(content.flatMap((one) => one.obstacles.map(({ peerId }) => peerId)))
  const isNamed = obstacles.length > 0 && obstacles.every(({ peerId }) => named.has(peerId))
  return isNamed || content.some(({ severity }) => severity === 'loss')
}

/** `heirs`: the other machines with the same right. If none of them is here, they may all be dead already. */
export function absentHeirs(
  kind: 'soleReader' | 'soleAdmin',
  heirs: readonly PeerId[],
  isAbsent: (peer: PeerId) => boolean,
): RiskFinding[] {
  const obstacles = heirs.map((peerId): Obstacle => ({ reason: 'offline', peerId }))
  return heirs.every(isAbsent) ? [findingOf(kind, 'unknown', { obstacles })] : []
}

/** For content that needs all of its parts. */
export function worstOf(parts: readonly Exposure[]): Exposure {
  const level = parts.reduce<Level>((worst, { level }) => Math.max(worst, level) as Level, levels.proven)
  return { level, obstacles: distinct(parts.flatMap(({ obstacles }) => obstacles)) }
}

/** `lastSeenMs`: when the last machine that could have a copy went offline. What was written later cannot be there. */
export function levelOfWrite(level: Level, { atMs, lastSeenMs }: { atMs: number; lastSeenMs: number }): Level {
  return level === levels.unknown && atMs > lastSeenMs ? levels.loss : level
}

export function distinct(obstacles: readonly Obstacle[]): Obstacle[] {
  return [...new Map(obstacles.map((one) => [`${one.reason} ${one.peerId}`, one])).values()]
}

export function findingOf(
  kind: RiskFinding['kind'],
  severity: RiskFinding['severity'],
  details: Partial<RiskFinding> = {},
): RiskFinding {
  return { kind, severity, count: 0, bytes: 0, items: [], obstacles: [], ...details }
}

/** Sums up exposed things of one kind, as one finding for each severity. */
export class Tally {
  readonly #kind: RiskFinding['kind']
  readonly #found = new Map<Level, RiskFinding>()

  constructor(kind: RiskFinding['kind']) {
    this.#kind = kind
  }

  add({ level, obstacles }: Exposure, item: string | undefined, bytes = 0): void {
    if (level === levels.proven) return
    const finding = this.#found.get(level) ?? findingOf(this.#kind, level === levels.loss ? 'loss' : 'unknown')
    this.#found.set(level, finding)
    finding.count++
    finding.bytes += bytes
    const { items } = finding
    if (item !== undefined && items.length < riskLimits.itemsMax && !items.includes(item)) items.push(item)
    if (obstacles.length > 0) finding.obstacles = distinct([...finding.obstacles, ...obstacles])
  }

  get findings(): RiskFinding[] {
    return Array.from(this.#found.values(), (finding) => ({ ...finding, items: finding.items.toSorted() }))
  }
}

const severities = ['loss', 'unknown', 'access'] as const

export function conclude(found: readonly RiskFinding[]): Pick<RiskReport, 'verdict' | 'findings'> {
  const findings = severities.flatMap((severity) => found.filter((one) => one.severity === severity))
  return { verdict: findings[0]?.severity ?? 'nothing', findings }
}

// Leaves a cluster after handing all records and content off to the other members. An heir is a member that can take
// over data. The ledger is the signed history of roles, and the vault has the records and pins of encrypted content.
import * as commands from '../../advice/commands.ts'
import type { LongOptions } from '../../api/operation.ts'
import { abortable } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import type { Member } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { times } from '../../core/times.ts'
import { formatSize } from '../../core/units.ts'
import { NodeError } from '../home/errors.ts'
import type { Components } from './assemble.ts'
import { machinePrefix } from './machines.ts'

type LeavingDeps = Pick<Components, 'members' | 'pins' | 'ledger' | 'vault' | 'records' | 'takedowns'>
/** The readable records and pins, or the vault. */
type RecordsAndPins = Pick<Components, 'records' | 'pins'>

export interface LeaveOptions extends LongOptions {
  /** Runs after the checks that can refuse the leave, before anything is handed off. */
  prepare?: ((signal: AbortSignal) => Promise<void>) | undefined
  /** Runs after the handoff. True if it has waited for writes, which need another handoff. */
  awaitWrites?: ((signal: AbortSignal) => Promise<boolean>) | undefined
}

/**
 * Hands everything off, then leaves. There is no timeout. If the signal aborts, the member stays `leaving` and
 * continues the handoff in the background. Throws NO_HEIR.
 */
export async function leaveCluster(
  cluster: LeavingDeps,
  clock: Clock,
  { signal = new AbortController().signal, onProgress, prepare, awaitWrites }: LeaveOptions,
): Promise<void> {
  const { members, ledger } = cluster
  const others = members.members().filter(({ peer, state }) => peer !== members.self && state !== 'left')

  // This machine signs its 'left' statement last. If that exists, the handoff was completed before a crash.
  const wasHandedOff = ledger.standingOf(members.self) === 'left'
  const toHandOff = wasHandedOff ? [] : dataToHandOff(cluster, others)

  const mustHandOff = !wasHandedOff && others.length > 0
  if (mustHandOff) await prepare?.(signal)
  // This machine keeps the rules, but has followed them so far only if it needed them.
  if (mustHandOff) await cluster.takedowns.ready({ signal })
  await members.beginLeave()

  let needsHandoff = true
  while (needsHandoff) {
    for (const { records, pins } of toHandOff) await handOff({ records, pins, members }, clock, { signal, onProgress })

    // Writes that have arrived during a handoff need another one.
    needsHandoff = mustHandOff && awaitWrites !== undefined && (await awaitWrites(signal))
  }

  const isAdmitted = ledger.hasRoles && ledger.roleOf(members.self) !== undefined
  if (isAdmitted && others.length > 0) await ledger.assign(members.self, 'left')
  await abortable(members.finishLeave(), signal)
}

/** Readable data can go only to members that may read it, and the vault to any member. Throws NO_HEIR. */
function dataToHandOff(cluster: LeavingDeps, others: readonly Member[]): RecordsAndPins[] {
  const { members, ledger } = cluster
  const isStorage = (peer: PeerId) => ledger.roleOf(peer) === 'storage'
  const parts: RecordsAndPins[] = []

  const readers = others.filter(({ peer }) => !isStorage(peer))
  if (!isStorage(members.self)) {
    const hasHeir = requireHeirOrNoData(cluster, readers)
    if (hasHeir) parts.push(cluster)
  }

  // Do not hand off the vault if the ledger is empty. It is then open only for the locks of a former cluster, and no
  // other member has a vault.
  const vault = ledger.isEmpty ? undefined : cluster.vault()
  if (vault) {
    const hasHeir = requireHeirOrNoData(vault, others)
    if (hasHeir) parts.push(vault)
  }

  return parts
}

async function handOff(
  { members, records, pins }: RecordsAndPins & Pick<Components, 'members'>,
  clock: Clock,
  { signal, onProgress }: LongOptions,
): Promise<void> {
  const progress = new HandoffProgress({ members, records, pins }, onProgress)

  // Continue until no records and no content are left to hand off. Then ask for fresh proofs of the copies: those that
  // others had when the handoff began may have been lost since.
  const isDrained = (): boolean => records.drained() && pins.drained()
  while (!isDrained() || !(await pins.proveDrained({ signal }))) {
    progress.report()
    await sleep(clock, times.drainPollMs, signal)
  }
}

/** Reports the handoff of the records, counted in partitions, and after that the copying of content, in bytes. */
class HandoffProgress {
  readonly #part: RecordsAndPins & Pick<Components, 'members'>
  readonly #onProgress: LongOptions['onProgress']
  #totalPartitions = 0
  #totalBytes = 0

  constructor(part: RecordsAndPins & Pick<Components, 'members'>, onProgress: LongOptions['onProgress']) {
    this.#part = part
    this.#onProgress = onProgress
  }

  report(): void {
    const { members, records, pins } = this.#part
    const partitionsLeft = records.status().partitionsToHandOver
    const bytesLeft = pins.bytesToHandOver()

    // The totals can grow as the other members learn that this one is leaving.
    this.#totalPartitions = Math.max(this.#totalPartitions, partitionsLeft)
    this.#totalBytes = Math.max(this.#totalBytes, bytesLeft)

    const absent = absentMembersNote(members)
    if (records.drained()) {
      const total = this.#totalBytes
      const done = total - bytesLeft
      this.#onProgress?.({ phase: 'copying', done, total, unit: 'bytes', note: absent ?? copyingNote(pins) })
    } else {
      const total = this.#totalPartitions
      const done = total - partitionsLeft
      const content = bytesLeft > 0 ? `and ${formatSize(bytesLeft)} of content` : undefined
      this.#onProgress?.({ phase: 'handing off', done, total, unit: 'partitions', note: absent ?? content })
    }
  }
}

function absentMembersNote(members: Components['members']): string | undefined {
  const absent = members.members().filter(({ state, liveness }) => state === 'joined' && liveness === 'dead')
  if (absent.length === 0) return undefined

  return `(may wait for ${absent.map(({ peer }) => peer).join(', ')}; wake or start them, or forget one that is lost)`
}

function copyingNote(pins: Components['pins']): string {
  if (pins.orphansHere().length > 0) return `(waits until '${commands.pinOrphans()}' lists none)`

  return 'to other machines, and verifying their copies'
}

/**
 * Returns true if another member can take over. If none can, returns false when there is no data, and otherwise throws
 * NO_HEIR: a leaving member no longer owns any records, so its data would become unreachable.
 */
function requireHeirOrNoData(part: RecordsAndPins, others: readonly Member[]): boolean {
  const heirs = others.filter(({ state, capacity }) => state === 'joined' && capacity > 0)
  if (heirs.some(({ liveness }) => liveness !== 'dead')) return true
  if (!holdsData(part)) return false

  if (heirs.length === 0)
    throw new NodeError(
      'NO_HEIR',
      'no other member offers storage space, so no machine can take over the data of this peer; to discard this peer and its data for good, stop it and delete its home directory',
      { retryable: false },
    )

  throw new NodeError(
    'NO_HEIR',
    `none of the members that could take over the data of this peer is online; try again when ${heirs.map(({ peer }) => peer).join(' or ')} is back`,
    { retryable: true },
  )
}

function holdsData({ records, pins }: RecordsAndPins): boolean {
  // Records of machine names do not count: a name is useless once its machine is gone.
  const holdsRecords =
    records.status().keys > 0 && [...records.local()].some(({ key }) => !key.startsWith(machinePrefix))

  return holdsRecords || pins.summary().pins > 0
}

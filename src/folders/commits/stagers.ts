// Stages the blocks of a commit on a majority: finds the new nodes of its map, and asks members until enough have them
// on disk. To *stage* blocks is to store them provisionally. A *voter* is a member that counts toward the majority.
import type { CID } from 'multiformats/cid'
import * as historyAdvice from '../../advice/history.ts'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { useFallback } from '../../base/failures.ts'
import type { Random } from '../../base/random.ts'
import { PinsError } from '../../content/pins/errors.ts'
import type { Records } from '../../content/records/records.ts'
import type { PeerId } from '../../core/peer.ts'
import type { BlockWriter, Calls, Membership } from '../../core/ports.ts'
import { below as digitsOfPart, type Nodes } from '../map/nodes.ts'
import type { Directory } from '../map/types.ts'
import { commitLimits, commitTimes } from './limits.ts'
import { type StageRequest, type Staging, stageAnswers, stageRequests } from './staging.ts'

export interface StagersDeps {
  /** The machines whose role is `admin` or `member`. */
  membership: Membership
  records: Pick<Records, 'votes'>
  copies: () => number
  /** Non-voters that were too slow with a second copy, and until when they are skipped. */
  slowUntilMs: Map<PeerId, number>
  staging: Staging
  calls: Calls
  /** Members that accept blocks inside a staging request, which bypasses their bandwidth limits. */
  unlimited: Set<PeerId>
  isUploadLimited: () => boolean
  clock: Clock
  random: Random
}

/** A node of a directory's map. A large directory is a tree of such nodes, called parts. */
interface MapNode {
  cid: CID
  /** The node's position in its directory's tree; empty for the root. */
  digits: string
  /** The node at the same position in the earlier map. */
  old: CID | undefined
  /** The root of the whole earlier directory, in which subdirectories are looked up. */
  oldRoot: CID | undefined
}

function rootNode(cid: CID, oldRoot: CID | undefined): MapNode {
  return { cid, digits: '', old: oldRoot, oldRoot }
}

/** The map nodes of `now` that `before` lacks. UnixFS directories are omitted, since a merge rebuilds them. */
export async function nodesSince(
  nodes: Nodes,
  now: Directory | undefined,
  before: Directory | undefined,
): Promise<CID[]> {
  const found: CID[] = []
  const visit = async ({ cid, digits, old, oldRoot }: MapNode): Promise<void> => {
    if (old?.equals(cid)) return
    found.push(cid)

    const { rows = [], parts = [] } = await nodes.node(cid, digits)
    const comparesParts = old !== undefined && parts.length > 0
    // Garbage collection may have deleted nodes of the earlier map. Everything below such a node then counts as new.
    const oldNode = comparesParts ? await nodes.node(old, digits).catch(() => undefined) : undefined
    for (const [digit, part] of parts.entries()) {
      if (!part) continue

      const oldPart = oldNode?.parts?.[digit]
      await visit({ cid: part.cid, digits: digitsOfPart(digits, digit), old: oldPart?.cid, oldRoot })
    }

    const directories = new Map<string, CID>()
    for (const [name, row] of rows) {
      if (row.below) directories.set(name, row.below.names)
    }
    const oldRows = await nodes.rowsOf(oldRoot, directories.keys()).catch(useFallback)
    for (const [name, names] of directories) {
      const oldNames = oldRows?.get(name)?.below?.names
      await visit(rootNode(names, oldNames))
    }
  }

  if (now) await visit(rootNode(now.names, before?.names))
  return found
}

interface Wanted extends Abortable {
  /** How many machines must stage the blocks. */
  count: number
  /** If given, only these members count towards `count`. */
  voters: ReadonlySet<PeerId> | undefined
  sizeBytes: number
  /** The folder's holders. They are preferred, since they will fetch these blocks anyway. */
  holders: ReadonlySet<PeerId>
  /** Buffers the blocks that are not in this machine's store yet. */
  writer: BlockWriter
  /** Flushes `writer`, so that other members can fetch its blocks. It may be called repeatedly. */
  store: () => Promise<unknown>
}

/**
 * Returns the machines that have staged the blocks. This machine always keeps them, but counts only if it is a voter.
 * Throws NO_ROOM or COPIES_UNAVAILABLE.
 */
export async function stageOnMajority(deps: StagersDeps, request: StageRequest, wanted: Wanted): Promise<PeerId[]> {
  const { membership, staging, copies } = deps
  const { self } = membership

  // If this machine is a majority by itself, a non-voter is asked for a second copy.
  const isMajorityAlone = wanted.count === 1 && wanted.voters?.has(self)
  const needsSecondCopy = isMajorityAlone && copies() > 1

  const isVoter = wanted.voters === undefined || wanted.voters.has(self)
  const stagesItself = storageMembersIn(membership).includes(self) && isVoter

  const onVoters = new StagingRound(deps, request, wanted).run()
  const onSecond = needsSecondCopy ? stageSecondCopy(deps, request, wanted) : []
  // If this machine stages the blocks itself, that stores them too.
  const storing = stagesItself ? undefined : wanted.store()
  const [staged, second] = await Promise.all([onVoters, onSecond, storing])

  // Whoever has staged them, this machine stores and keeps the blocks. If it is not a stager, it reserves no space.
  await wanted.store()
  if (!staged.includes(self)) await staging.keep({ ...request, contentBytes: 0 })
  return [...staged, ...second]
}

/** Waits briefly for an online non-voter to stage a copy. Never throws: on failure, the groups make the copy later. */
async function stageSecondCopy(deps: StagersDeps, request: StageRequest, wanted: Wanted): Promise<PeerId[]> {
  const { membership, slowUntilMs, clock } = deps
  const { voters, sizeBytes, holders, writer, store, signal } = wanted
  const isReady = (peer: PeerId): boolean =>
    !voters?.has(peer) &&
    membership.member(peer)?.liveness === 'alive' &&
    clock.monotonicMs() >= (slowUntilMs.get(peer) ?? 0)
  const awake = storageMembersIn(membership)
    .filter(isReady)
    .sort((a, b) => Number(holders.has(b)) - Number(holders.has(a)))

  const { leastMs, mostMs } = commitTimes.secondCopy
  const untilMs = clock.monotonicMs() + Math.min(mostMs, leastMs + sizeBytes / commitLimits.bytesPerMsExpected)
  for (const peer of awake) {
    const timeoutMs = untilMs - clock.monotonicMs()
    if (timeoutMs <= 0 || signal?.aborted) break

    // The call's own timeout is longer than any deadline here, so that the deadline is what ends a slow call.
    const stage = (signal: AbortSignal): Promise<string | undefined> =>
      stageAt(deps, peer, request, { writer, store, signal, timeoutMs: 2 * mostMs })
    try {
      const noRoom = await withDeadline(clock, timeoutMs, 'staging a second copy', stage, { signal })
      if (noRoom === undefined) return [peer]
    } catch (error) {
      if (codeOf(error) === 'TIMED_OUT') slowUntilMs.set(peer, clock.monotonicMs() + commitTimes.slowMs)
    }
  }
  return []
}

/** The members that offer storage. */
function storageMembersIn(membership: Membership): PeerId[] {
  const { members } = membership.view()
  return members.filter(({ capacity }) => capacity > 0).map(({ peer }) => peer)
}

/** Lower ranks are asked first: this machine, then online members, then the rest. Holders lead in each class. */
function rankOf(peer: PeerId, membership: Membership, holders: ReadonlySet<PeerId>): number {
  if (peer === membership.self) return 0

  const rank = membership.member(peer)?.liveness === 'alive' ? 1 : 3
  return holders.has(peer) ? rank : rank + 1
}

/** Asks voters in the order of their rank, as many at a time as are still needed, until enough have the blocks. */
class StagingRound {
  readonly #deps: StagersDeps
  readonly #request: StageRequest
  readonly #wanted: Wanted
  /** The members that have the blocks. */
  readonly #staged: PeerId[] = []
  /** The reasons of members that have no room. */
  readonly #refusals: string[] = []
  /** The errors of failed requests, and the other members that they went to. */
  readonly #failures: string[] = []
  readonly #failedPeers = new Set<PeerId>()
  #runningCount = 0
  /** How many more members than needed are asked. It grows whenever an answer is overdue. */
  #spareCount = 0
  /** Resolves when a member answers or an answer is overdue. */
  #nextEvent = Promise.withResolvers<void>()

  constructor(deps: StagersDeps, request: StageRequest, wanted: Wanted) {
    this.#deps = deps
    this.#request = request
    this.#wanted = wanted
  }

  /** Returns the members that have staged the blocks. Throws NO_ROOM or COPIES_UNAVAILABLE. */
  async run(): Promise<PeerId[]> {
    const { membership } = this.#deps
    const { count, voters, holders, signal } = this.#wanted
    const rank = (peer: PeerId): number => rankOf(peer, membership, holders)
    const candidates = storageMembersIn(membership).filter((peer) => voters?.has(peer) ?? true)
    const unasked = candidates.filter((peer) => !this.#isDead(peer)).sort((a, b) => rank(a) - rank(b))

    while (this.#staged.length < count) {
      while (this.#expectedCount < count + this.#spareCount && unasked.length > 0) void this.#ask(unasked.shift()!)

      signal?.throwIfAborted()
      if (this.#expectedCount < count) throw this.#shortageAmong(candidates)

      const cancelTimer = this.#startOverdueTimer()
      await this.#nextEvent.promise
      cancelTimer()
      this.#nextEvent = Promise.withResolvers()
    }
    return [...this.#staged]
  }

  /** How many members will have the blocks if all running requests succeed. */
  get #expectedCount(): number {
    return this.#staged.length + this.#runningCount
  }

  /** Asks one member and records the outcome. Never throws. */
  async #ask(peer: PeerId): Promise<void> {
    const { sizeBytes, writer, store, signal } = this.#wanted
    const timeoutMs = commitTimes.deadlineMs + sizeBytes / commitLimits.bytesPerMsMin

    this.#runningCount++
    try {
      const noRoom = await stageAt(this.#deps, peer, this.#request, { writer, store, signal, timeoutMs })
      if (noRoom === undefined) this.#staged.push(peer)
      else this.#refusals.push(noRoom)
    } catch (error) {
      this.#failures.push(sentenceOf(error))
      if (peer !== this.#deps.membership.self) this.#failedPeers.add(peer)
    }
    this.#runningCount--
    this.#nextEvent.resolve()
  }

  #startOverdueTimer(): () => void {
    const overdueMs = commitTimes.hedgeMs + this.#wanted.sizeBytes / commitLimits.bytesPerMsExpected
    return this.#deps.clock.timer(overdueMs, () => {
      this.#spareCount++
      this.#nextEvent.resolve()
    })
  }

  #shortageAmong(candidates: readonly PeerId[]): Error {
    const absent = candidates.filter((peer) => this.#failedPeers.has(peer) || this.#isDead(peer))
    const outcome = { count: this.#wanted.count, refusals: this.#refusals, failures: this.#failures }
    return shortage(outcome, this.#deps.records.votes.advise(absent))
  }

  #isDead(peer: PeerId): boolean {
    return this.#deps.membership.member(peer)?.liveness === 'dead'
  }
}

/** Stages the blocks on one machine. Returns undefined on success, or the reason why that machine has no room. */
async function stageAt(
  { membership, staging, calls, unlimited, isUploadLimited }: StagersDeps,
  peer: PeerId,
  request: StageRequest,
  { writer, store, ...options }: Pick<Wanted, 'writer' | 'store' | 'signal'> & { timeoutMs: number },
): Promise<string | undefined> {
  if (peer === membership.self) return await staging.stage(request, peer, { ...options, writer }).finally(store)

  // Send the blocks with the request if possible. Otherwise the member fetches them, so they must be stored first.
  const maySendBlocks = unlimited.has(peer) && !isUploadLimited()
  const blocks = maySendBlocks ? request.blocks : []
  if (blocks.length === 0) await store()

  const encoded = stageRequests.encode({ ...request, blocks })
  const answer = stageAnswers.decode(await calls.call(peer, encoded, options))

  if (answer.takesBlocks) unlimited.add(peer)
  else unlimited.delete(peer)
  return answer.noRoom
}

function shortage(
  { count, refusals, failures }: { count: number; refusals: string[]; failures: string[] },
  absenceAdvice: string,
): Error {
  const machines = count === 1 ? 'machine' : 'machines'
  const needs = `a write must be stored on ${count} ${machines}`
  if (refusals[0])
    return new PinsError('NO_ROOM', `${needs}, and too few have room: ${refusals[0]}; ${historyAdvice.purgeBucket}`)

  const detail = failures[0] ? `: ${failures[0]}` : ''
  const why = `${needs}, and too few machines that offer storage can be reached${detail}; ${absenceAdvice}`
  return new PinsError('COPIES_UNAVAILABLE', why, { retryable: true })
}

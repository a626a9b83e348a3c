// Merges the commits listed in a folder's register (register.ts) into its state, so that a read sees every commit that
// was acknowledged before the read began. The register has a *position* for each writer, which names its last commit.
//
// A new commit is *staged*: members keep a temporary copy of its blocks until the folder's regular copies have them.
import type { CID } from 'multiformats/cid'
import { abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { handledElsewhere } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import { advise } from '../../base/suggestions.ts'
import type { FolderSet } from '../../content/pins/folder-set.ts'
import { RecordsError } from '../../content/records/errors.ts'
import type { Membership } from '../../core/ports.ts'
import { hasSeen } from '../map/entries.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import { lackingNodes } from './lacking-nodes.ts'
import { commitTimes } from './limits.ts'
import { earlierCommits, manifestsIn, type Position, type Register } from './register.ts'
import { type Read, type RegisterDeps, readRegister } from './register-record.ts'

export interface OrderedViewDeps extends RegisterDeps {
  /** All machines that may hold part of the folder. */
  holders: (folder: OpenFolder) => Membership
  /** Throws if the folder has been removed, or replaced by another of its name. */
  requireCurrent: (folder: OpenFolder, signal: AbortSignal) => Promise<void>
  /** Aborts when the peer stops. */
  stopped: AbortSignal
  clock: Clock
  random: Random
  log: Log
}

type Probed = Awaited<ReturnType<FolderSet['probe']>>

export class OrderedView {
  readonly #deps: OrderedViewDeps
  readonly #folder: OpenFolder
  readonly #onRead: (register: Register) => void
  /**
   * Lost commits, by the CID of their state. Each maps to the same writer's last commit that could still be recovered,
   * if any.
   */
  readonly #lost = new Map<string, Position | undefined>()
  /** Resolves when the latest read of the register has ended. Reads run one after another. */
  #currentRead: Promise<unknown> = Promise.resolve()
  /** A read of the register that has not begun yet, which further callers can share. */
  #nextRead: Promise<Read> | undefined
  /** Resolves when this machine's own commit in progress is part of its state, or has failed. */
  committing: Promise<unknown> | undefined

  constructor(deps: OrderedViewDeps, folder: OpenFolder, onRead: (register: Register) => void) {
    this.#onRead = onRead
    this.#deps = deps
    this.#folder = folder
  }

  /**
   * The register's ID. A folder that several machines created at once has several IDs; taking the lowest makes them
   * agree on one register once they know of each other.
   */
  get id(): string {
    return this.#folder.ids.toSorted()[0]!
  }

  /**
   * Reads the register as of some moment during the call, and merges all its commits into the folder's state. Throws
   * QUORUM_UNAVAILABLE.
   */
  sync(signal: AbortSignal): Promise<Read> {
    if (!this.#nextRead) {
      // A read that is under way may predate this call, so queue another one behind it.
      this.#nextRead = this.#currentRead.then(() => this.#beginRead())
      this.#currentRead = this.#nextRead.catch(handledElsewhere)
    }
    return abortable(this.#nextRead, signal)
  }

  /** Several callers share the read, so none of their signals aborts it. */
  #beginRead(): Promise<Read> {
    const { clock, stopped } = this.#deps
    this.#nextRead = undefined

    const read = (signal: AbortSignal): Promise<Read> => this.#readAndMerge(signal)
    return withDeadline(clock, commitTimes.deadlineMs, 'reading the latest state', read, { signal: stopped }).catch(
      unavailable,
    )
  }

  async #readAndMerge(signal: AbortSignal): Promise<Read> {
    const [read] = await Promise.all([
      readRegister(this.#deps, this.id, { signal }),
      this.#deps.requireCurrent(this.#folder, signal),
    ])

    this.#onRead(read.register)
    await this.catchUp(read.register, signal)
    return this.withoutLost(read)
  }

  /** Merges the commits of a register, which must be a value that consensus has chosen. */
  async catchUp(register: Register, signal: AbortSignal): Promise<void> {
    if (!this.includes(register)) await this.committing

    // Merge the latest commit first, since it usually includes the others.
    for (const position of register.writers.toReversed()) {
      if (!this.#isMergedOrLost(position)) await this.#merge(register, position, signal)
    }
  }

  includes({ writers }: Register): boolean {
    return writers.every((position) => this.#isMergedOrLost(position))
  }

  /** Drops lost commits from the register: they would never be settled, and would block later commits of their keys. */
  withoutLost(read: Read): Read {
    if (this.#lost.size === 0) return read

    const { vector } = this.#folder.state.state
    const writers: Position[] = []
    for (const position of read.register.writers) {
      const key = position.state.toString()
      const isLost = !hasSeen(vector, position) && this.#lost.has(key)
      const surviving = isLost ? this.#lost.get(key) : position
      if (surviving) writers.push(surviving)
    }
    return { ...read, register: { ...read.register, writers } }
  }

  #isMergedOrLost(position: Position): boolean {
    return hasSeen(this.#folder.state.state.vector, position) || this.#lost.has(position.state.toString())
  }

  /** Merges one writer's last commit. If blocks of it are missing, it waits for offline members or counts as lost. */
  async #merge(register: Register, position: Position, signal: AbortSignal): Promise<void> {
    const { state, options } = this.#folder
    if (options.isPaused) this.#folder.requireRunning()

    // If the commit is no longer staged, try the published heads first. Its own state may have been compacted away, and
    // searching for it would take long.
    const isStaged = position.staged.length > 0
    if (!isStaged) await this.#folder.mergeHeads(signal)
    if (this.#isMergedOrLost(position)) return

    const holders = this.#deps.holders(this.#folder)
    // `claims` also has a notice for each forgotten member. Such a member may have been the only one that
    // staged this commit.
    const hasLostMembers = holders.claims().length !== holders.members().length
    const located = await this.#locate(register, position, { hasLostMembers, signal })
    if ('root' in located) return await state.join(located.root, { signal })
    const { probed } = located

    // Blocks are absent. They are lost only if every member has answered.
    const away = holders.members().filter(({ state, liveness }) => state !== 'left' && liveness !== 'alive')
    if (!probed.isComplete || away.length > 0) {
      const advice = this.#deps.records.votes.advise([...away.map(({ peer }) => peer), ...probed.silent])
      throw new RecordsError('QUORUM_UNAVAILABLE', advise`no online machine has the folder's last commit; ${advice}`, {
        retryable: true,
      })
    }

    this.#deps.log.warn(
      `no member has the last commit of ${position.writer} in the folder '${options.name}'; that commit is lost`,
    )
    this.#lost.set(position.state.toString(), await this.#mergeEarlier(register, position, signal))
  }

  /**
   * Finds the root of a commit's state. If its blocks may be gone, it first *probes* for them, which asks the members
   * which of them they have. Returns the probe instead of the root if the state or a map node is absent.
   */
  async #locate(
    register: Register,
    position: Position,
    { hasLostMembers, signal }: { hasLostMembers: boolean; signal: AbortSignal },
  ): Promise<{ root: CID } | { probed: Probed }> {
    const { set } = this.#folder.replication

    const isStaged = position.staged.length > 0
    const isPrivate = set.isSealed
    const mustProbe = !isStaged || isPrivate || hasLostMembers
    if (mustProbe) {
      const probed = await set.probe([position.state], { signal })
      if (probed.absent.length > 0) return { probed }
    }

    const root = await set.stateOf(position.state, manifestsIn(register), { signal })
    if (!hasLostMembers) return { root }

    const lacking = await lackingNodes(this.#deps, this.#folder, root, signal)
    if (lacking.length === 0) return { root }

    const probed = await set.probe(lacking, { signal })
    return probed.absent.length > 0 ? { probed } : { root }
  }

  /** Merges the commits that precede a lost one, as far as members have staged them without a gap. Returns the last. */
  async #mergeEarlier(register: Register, lost: Position, signal: AbortSignal): Promise<Position | undefined> {
    const { state, replication } = this.#folder
    const { set } = replication
    let last: Position | undefined

    for (const { count, manifest } of earlierCommits(lost)) {
      const commitState = await set.stateIn(manifest, { signal })
      if (commitState) {
        const staged = lost.staged.filter((commit) => commit.count <= count)
        last = { writer: lost.writer, count, state: commitState, recent: [], staged }
        continue
      }

      // No online member has this commit. That is a gap, unless it is merged here already.
      const isMerged = hasSeen(state.state.vector, { writer: lost.writer, count })
      if (!isMerged) break
    }

    if (!last || this.#isMergedOrLost(last)) return last

    const root = await set.stateOf(last.state, manifestsIn(register), { signal })
    // This commit may build on another writer's lost commit. If nodes of its map are missing, try an earlier commit.
    const lacking = await lackingNodes(this.#deps, this.#folder, root, signal)
    if (lacking.length > 0) return await this.#mergeEarlier(register, last, signal)

    await state.join(root, { signal })
    return last
  }
}

const unchangedCodes = new Set(['FOLDER_UNKNOWN', 'FOLDER_PAUSED', 'ROLE_REFUSED', 'QUORUM_UNAVAILABLE', 'STOPPING'])

/** Rethrows an error as QUORUM_UNAVAILABLE, unless its own code already tells the caller what is wrong. */
export function unavailable(error: unknown): never {
  if (unchangedCodes.has(codeOf(error) ?? '')) throw error
  const why = `the request could not be confirmed by a majority of the folder's machines: ${sentenceOf(error)}`
  throw new RecordsError('QUORUM_UNAVAILABLE', why, { retryable: true, cause: error })
}

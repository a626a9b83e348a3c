// Writes a folder's register, the record that orders its commits: enters commits, removes settled manifests,
// and ends eras. The *era* is a counter that invalidates earlier drafts and forwarded writes when it grows. limits.ts
// explains the other terms.
import * as folderAdvice from '../../advice/folders.ts'
import { abortable, withDeadline } from '../../base/abort.ts'
import { sleep } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { handledElsewhere } from '../../base/failures.ts'
import { advise } from '../../base/suggestions.ts'
import { Turns } from '../../base/turns.ts'
import { PinsError } from '../../content/pins/errors.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { hasSeen } from '../map/entries.ts'
import type { State } from '../map/types.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { PendingChange } from './changes.ts'
import type { CommitBlocks } from './commit-blocks.ts'
import type { CommitterDeps } from './committer-deps.ts'
import { commitLimits, commitTimes } from './limits.ts'
import { type OrderedView, unavailable } from './ordered-view.ts'
import type { Preference } from './preference.ts'
import { withReceipts } from './receipts.ts'
import {
  type Commit,
  manifestsIn,
  mayFollow,
  type Register,
  registerPrefix,
  stagedId,
  withCommit,
  withoutSettled,
} from './register.ts'
import { type Read, readRegister, type WriteOptions, writeRegister } from './register-record.ts'

interface Parts {
  folder: OpenFolder
  view: OrderedView
  preference: Preference
  blocks: CommitBlocks
  /** True while changes are queued or being committed. */
  isCommitting: () => boolean
}

interface Entering {
  changes: readonly PendingChange[]
  /** Makes the commit's draft the folder's state. Calling it again returns the same promise. */
  adopt: () => Promise<void>
  signal: AbortSignal
}

export class RegisterWriter {
  readonly #deps: CommitterDeps
  readonly #parts: Parts
  /** Serializes writes to the register. */
  readonly #turns = new Turns()
  /** The IDs of the manifests that are settled but may still be listed in the register. */
  readonly #settledIds = new Set<string>()
  /** The register as this machine last wrote or read it. It may be outdated, and serves only to follow settling. */
  #lastRegister: Register | undefined
  /**
   * The result of the last commit, on which the next one may build without reading the register. Set only if the
   * folder's state includes every commit in it. `before` is the version that the last commit replaced.
   */
  #cache: (Read & { before: string; atMs: number }) | undefined

  constructor(deps: CommitterDeps, parts: Parts) {
    this.#deps = deps
    this.#parts = parts
  }

  dropCache(): void {
    this.#cache = undefined
  }

  /** The register as the last commit left it, unless it may have changed since or cannot be written now. */
  cachedRead(): Read | undefined {
    const { clock, records } = this.#deps
    const written = this.#cache
    const key = registerPrefix + this.#parts.view.id
    if (!written || clock.monotonicMs() - written.atMs > commitTimes.knownMs) return undefined

    // Any other version in the local replica suggests a later write. `written.before` is accepted because the replica
    // may be one commit behind.
    const isLatest = ['none', written.before, written.version].includes(records.votes.readAlone(key).context)
    return isLatest && records.votes.hasMajority(key) && this.#hasRoom(written) ? written : undefined
  }

  /** Waits until the register has room for more manifests, and returns it. Throws COPIES_UNAVAILABLE on timeout. */
  async readWhenRoom(signal: AbortSignal): Promise<Read> {
    const { clock, onStaged } = this.#deps
    const sinceMs = clock.monotonicMs()
    while (clock.monotonicMs() - sinceMs < commitTimes.deadlineMs) {
      const read = await this.#parts.view.sync(signal)
      if (this.#hasRoom(read)) return read

      this.#lastRegister = read.register
      onStaged()
      await sleep(clock, commitTimes.settleMs / 5, signal)
    }

    const why = advise`this write timed out waiting for earlier writes to the folder to get enough copies; ${folderAdvice.seeStatus}`
    throw new PinsError('COPIES_UNAVAILABLE', why, { retryable: true })
  }

  /** Enters a commit in the register, and then makes its draft the folder's state. False if it cannot be entered. */
  enter(commit: Commit, read: Read, entering: Entering): Promise<boolean> {
    return this.#turns.run(() => this.#appendAndAdopt(commit, read, entering))
  }

  /** Removes manifests from the register once the groups have their blocks. Returns true if it must be called again. */
  async settle(signal: AbortSignal): Promise<boolean> {
    const last = this.#lastRegister
    let register = this.#isBusy() ? last : undefined
    if (!register) {
      const read = await this.#parts.view.sync(signal)
      register = read.register
    }

    // Update `#lastRegister`, unless it has changed meanwhile. Another member may have settled this machine's commits,
    // and `untilSettled` learns of that only through that field.
    if (this.#lastRegister === last) this.#lastRegister = register

    const listedIds = stagedIdsIn(register)
    for (const id of this.#settledIds.difference(listedIds)) this.#settledIds.delete(id)
    if (listedIds.size === 0) return this.#parts.isCommitting()

    for (const id of await this.#parts.blocks.settledIn(register, signal)) this.#settledIds.add(id)

    // While commits keep coming, skip the separate write: the next commit removes the settled manifests.
    if (this.#isBusy() || this.#settledIds.size === 0) return true
    await this.#turns.run(async () => {
      const read = await readRegister(this.#deps, this.#parts.view.id, { signal })
      await this.#write({ ...read, register: withoutSettled(read.register, this.#settledIds) }, { signal })
    })
    return true
  }

  /** Waits until every commit that a state includes is settled, which means that proven groups have its blocks. */
  async untilSettled({ vector }: State, signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps
    const isStaged = (): boolean =>
      withoutSettled(this.#lastRegister!, this.#settledIds).writers.some(({ writer, staged }) =>
        staged.some(({ count }) => hasSeen(vector, { writer, count })),
      )
    const wait = async (signal: AbortSignal): Promise<void> => {
      while (this.#lastRegister && isStaged()) await sleep(clock, commitTimes.settleMs / 10, signal)
    }

    const proven = withDeadline(clock, 15 * commitTimes.deadlineMs, 'waiting for copies', wait, { signal })
    await abortable(proven, signal).catch(unavailable)
  }

  /** See `Committer.endEra`. */
  endEra(era: number): Promise<Register> {
    const { clock, random, stopped } = this.#deps

    const end = async (signal: AbortSignal): Promise<Register> => {
      for (;;) {
        const { register, version } = await readRegister(this.#deps, this.#parts.view.id, { signal })
        if (register.era > era) return register

        const next = { ...register, era: era + 1, preferred: this.#parts.preference.next(register, []) }
        if (await this.#write({ register: next, version }, { signal })) return next
        await sleep(clock, random.unit() * commitTimes.contentionMs, signal)
      }
    }

    const endAndMerge = async (signal: AbortSignal): Promise<Register> => {
      const register = await this.#turns.run(() => end(signal))
      await this.#parts.view.sync(signal)
      return register
    }
    return withDeadline(clock, commitTimes.deadlineMs, 'withdrawing a write', endAndMerge, { signal: stopped }).catch(
      unavailable,
    )
  }

  /** True while another commit is likely to follow. */
  #isBusy(): boolean {
    return this.#parts.isCommitting() || this.cachedRead() !== undefined
  }

  #hasRoom({ register }: Read): boolean {
    const fits = (candidate: Register): boolean => manifestsIn(candidate).length < commitLimits.stagedMax
    return fits(register) || fits(withoutSettled(register, this.#settledIds))
  }

  async #appendAndAdopt(commit: Commit, read: Read, { changes, adopt, signal }: Entering): Promise<boolean> {
    // Adopt the draft as soon as the value is chosen, so that it shares a transaction with the register's local
    // replica.
    let earlyAdoption: Promise<void> | undefined
    const onChosen = (): void => {
      // `adopt` is called again below, and its error then reaches the caller.
      earlyAdoption = adopt().catch(handledElsewhere)
    }
    const onOutvoted = (): void => {
      for (const pending of changes) pending.isOutvoted = true
    }

    const options = { signal, onChosen, onOutvoted, mayReturnChosen: true }
    const isEntered = await this.#append(commit, read, options).finally(() => earlyAdoption)
    if (isEntered) await adopt()
    return isEntered
  }

  /**
   * Adds a commit to the register, beginning with the value `first`. If another machine has written meanwhile, it reads
   * the register again and retries. Returns false once the commit may no longer follow what the register lists.
   */
  async #append(commit: Commit, first: Read, options: WriteOptions): Promise<boolean> {
    const { id, name } = this.#parts.folder.options
    let read = first
    while (mayFollow(read.register, commit)) {
      const register = withCommit(withoutSettled(read.register, this.#settledIds), commit)
      const preferred = this.#parts.preference.next(read.register, commit.tickets)
      const receipts = withReceipts(read.register.receipts, commit.receipts, this.#deps.clock.nowMs())
      const named = { ...register, preferred, receipts, name: isPrivateId(id) ? undefined : name }
      const written = await this.#write({ ...read, register: named }, options)

      this.#cache = undefined
      if (written) {
        // After a retry, the register may list commits that the folder's state lacks, so it is not cached.
        if (read === first) this.#cache = { ...written, before: read.version, atMs: this.#deps.clock.monotonicMs() }
        return true
      }

      read = this.#parts.view.withoutLost(await readRegister(this.#deps, this.#parts.view.id, options))
    }
    return false
  }

  /** Writes the register with a compare-and-set. Undefined if it has changed since it was read. */
  async #write(next: Read, options: WriteOptions): Promise<Read | undefined> {
    const written = await writeRegister(this.#deps, this.#parts.view.id, next, options).catch((error: unknown) => {
      if (codeOf(error) !== 'VERSION_MISMATCH') throw error
    })
    if (!written) return undefined

    this.#lastRegister = next.register
    this.#parts.preference.register = next.register
    this.#deps.staging.noteListed(next.register)
    this.#deps.onStaged()
    return written
  }
}

function stagedIdsIn({ writers }: Register): Set<string> {
  const ids = new Set<string>()
  for (const position of writers) {
    for (const staged of position.staged) ids.add(stagedId(position, staged))
  }
  return ids
}

// Chooses the writer ID under which this machine changes a folder. Each write is identified by a dot: its writer ID and
// that writer's count of writes. A version vector says how many writes of each writer a state has seen.
//
// A home directory that was rolled back cannot know how far it had counted, and other machines would take a repeated
// dot for a write that they have replaced. So each run of the process adds a random suffix to its ID, unless all
// members have confirmed in this run that they know of no later write.
//
// An ID such as `anna~Xy3_k9Qa=b7Tz0wr-2` has these parts, of which the last three are optional:
//   anna       the machine's name
//   ~Xy3_k9Qa  the tail: 8 random characters, which identify the machine even after it is renamed
//   =b7Tz0w    the run's suffix
//   r          the `WriteKind`
//   -2         a number that `unusedWriter` adds if the ID's count is exhausted
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { SleepWatch } from '../../base/sleep.ts'
import { folderLimits } from '../limits.ts'
import type { Author } from '../map/edits.ts'
import { hasSeen, writerPrefix } from '../map/entries.ts'
import type { Dot, Vector } from '../map/types.ts'
import type { OpenFolderOptions } from '../registry/open-options.ts'
import { unusedWriter } from './remote-states.ts'

interface WritersDeps {
  machine: () => string
  random: Random
  clock: Clock
}

type Identity = Pick<OpenFolderOptions, 'writer' | 'author'>

/** Empty: an edit on the disk. `r`: a change that is not on the disk yet, such as a restore. `s`: a write to a bucket. */
export type WriteKind = '' | 'r' | 's'

const tailPattern = /~[\w-]{8}/.source
const runPattern = /=[\w-]{6}/.source
const numberPattern = /-\d+/.source

/** Matches all that follows the tail, such as `=b7Tz0wr-2`, and captures the run's suffix and the kind. */
const afterTail = new RegExp(`^(${runPattern})?([rs]?)(?:${numberPattern})?$`)
/** Matches `anna~Xy3_k9Qa` and `anna~Xy3_k9Qa=b7Tz0w-2`. */
const diskEnding = new RegExp(`${tailPattern}(${runPattern})?(${numberPattern})?$`)
/** Matches `anna~Xy3_k9Qas` and `anna~Xy3_k9Qa=b7Tz0ws-2`. */
const commitEnding = new RegExp(`${tailPattern}(${runPattern})?s(${numberPattern})?$`)
/** Matches any ID that ends like `r` or `r-2`. */
const restoreEnding = new RegExp(`r(${numberPattern})?$`)

/** The tail of this machine's IDs. `author` replaces `writer` if it is set, as after restoring the home directory. */
function tailOf({ writer, author }: Identity): string {
  const id = author === undefined ? writer : author
  return id.replace(/^.*~/, '~')
}

/** Extracts the run's suffix and the `WriteKind` from a writer ID. Undefined for another machine's ID. */
function parseWriter(identity: Identity, writer: string): { run: string; kind: string } | undefined {
  const tail = tailOf(identity)
  const at = writer.lastIndexOf(tail)
  if (at < 0) return undefined

  const match = afterTail.exec(writer.slice(at + tail.length))
  if (!match) return undefined

  const [, run = '', kind = ''] = match
  return { run, kind }
}

/** True if the dot belongs to a *commit*, a write to an S3 bucket, by any machine. */
export function isCommit({ writer }: Dot): boolean {
  return commitEnding.test(writer)
}

/** How many changes a state has seen, other than writes to a bucket. */
export function editsIn(vector: Vector): number {
  let sum = 0
  for (const [writer, count] of vector) {
    if (!isCommit({ writer, count })) sum += count
  }
  return Math.min(sum, Number.MAX_SAFE_INTEGER)
}

/** True if the dot belongs to a restore, or to another change that came from neither a directory nor a commit. */
export function isRestore({ writer }: Dot): boolean {
  // The random characters of a disk's writer ID may happen to end in `r` too.
  return restoreEnding.test(writer) && !diskEnding.test(writer)
}

export function isOwnWriter(identity: Identity, writer: string): boolean {
  return parseWriter(identity, writer) !== undefined
}

/** True if a writer stands for edits on this machine's disk, in any run. */
export function isDiskWriter(identity: Identity, writer: string): boolean {
  return parseWriter(identity, writer)?.kind === ''
}

export class Writers {
  readonly #deps: WritersDeps
  readonly #identity: Identity
  readonly #clockJumps: SleepWatch
  /** For each writer ID used in this run, its counter before the first use. */
  readonly #countsBefore = new Map<string, number>()
  /** The state's version vector when it was opened. */
  #vectorAtOpening: Vector | undefined
  /** This run's suffix; undefined until it is needed. */
  #runSuffix: string | undefined
  #isConfirmed = false

  constructor(deps: WritersDeps, identity: Identity) {
    this.#deps = deps
    this.#identity = identity
    this.#clockJumps = new SleepWatch(deps.clock, folderLimits.writerJumpMs)
  }

  /** True if the next write needs no run's suffix. */
  get isConfirmed(): boolean {
    this.#startNewRunIfClockJumped()
    return this.#isConfirmed
  }

  /** After a jump of the clock the machine may have been resumed from a snapshot, which is a rollback too. */
  #startNewRunIfClockJumped(): void {
    if (!this.#clockJumps.take()) return

    this.#isConfirmed = false
    this.#runSuffix = undefined
  }

  /** Call when the state includes every write of this machine that any member has. */
  confirm(): void {
    // Discard earlier jumps of the clock, which this confirmation covers.
    this.#clockJumps.take()
    this.#isConfirmed = true
  }

  /** The writers for the same folder after its options have changed. */
  reopened(identity: Identity): Writers {
    return tailOf(identity) === tailOf(this.#identity) ? this : new Writers(this.#deps, identity)
  }

  opened(vector: Vector): void {
    this.#vectorAtOpening ??= vector
  }

  /** The writer for a change to a state that has seen `vector`. */
  next(vector: Vector, kind: WriteKind): string {
    const run = this.isConfirmed ? '' : this.#runFor(vector)
    const writer = unusedWriter(vector, writerPrefix(this.#deps.machine()) + tailOf(this.#identity) + run + kind)
    if (!this.#countsBefore.has(writer)) this.#countsBefore.set(writer, vector.get(writer) ?? 0)
    return writer
  }

  /** True if the edit was made on this disk. False if a rollback lost it and another machine sent it back. */
  isFromDisk(dot: Dot): boolean {
    if (!isDiskWriter(this.#identity, dot.writer)) return false

    const countBefore = this.#countsBefore.get(dot.writer)
    const isOfThisRun = countBefore !== undefined && dot.count > countBefore
    if (isOfThisRun) return true

    return this.#vectorAtOpening !== undefined && hasSeen(this.#vectorAtOpening, dot)
  }

  /**
   * This run's suffix, chosen on first use. Once there are too many writer IDs, an earlier suffix is reused. It is
   * picked at random, so that a run that a rollback has erased is unlikely to have used the same one.
   */
  #runFor(vector: Vector): string {
    if (this.#runSuffix !== undefined) return this.#runSuffix

    const { random } = this.#deps
    const ownIds = [...vector.keys()].map((writer) => parseWriter(this.#identity, writer))
    const earlierSuffixes = ownIds.filter((id) => id !== undefined).map(({ run }) => run)
    const hasRoom = earlierSuffixes.length < folderLimits.ownWritersMax && vector.size < folderLimits.writersMax / 2

    if (hasRoom) {
      this.#runSuffix = `=${Buffer.from(random.bytes(4)).toString('base64url')}`
    } else {
      const index = Math.floor(random.unit() * earlierSuffixes.length)
      this.#runSuffix = earlierSuffixes[index] ?? ''
    }
    return this.#runSuffix
  }
}

/** Chooses the writer ID for a change. Without `writers`, the ID is based on `writer` and has no suffix for the run. */
export function writerOf(
  { writers, writer }: { writers?: Writers; writer: string },
  vector: Vector,
  kind: WriteKind,
): Omit<Author, 'nowMs'> {
  if (!writers) return { writer: unusedWriter(vector, writer + kind) }

  // An edit on the disk uses `disk.isFromDisk` to recognize this disk's own writes, also under earlier IDs.
  const isDiskEdit = kind === ''
  return { writer: writers.next(vector, kind), disk: isDiskEdit ? writers : undefined }
}

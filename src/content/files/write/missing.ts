// The entries that one run of `writeTo` cannot write, although it can write the others. They fail the run only after
// all else is written.
import { codeOf } from '../../../base/errors.ts'
import { FilesError } from '../errors.ts'

const reasons = {
  withheld: 'the sender no longer has it as it was offered',
  unreadable: 'the sender could not read it',
  long: 'the name is too long for this disk',
  name: 'this disk does not allow the name',
  encoding: 'the name is not UTF-8, so get the entry by its CID',
  twin: 'this disk treats the name as that of another entry',
  symlink: 'symbolic links cannot be made here',
  large: 'the file is too large for this disk',
  blocked: 'what you have added or changed is in the way, so move it away and repeat',
} as const

export type MissingReason = keyof typeof reasons

export interface MissingEntry {
  path: string
  reason: MissingReason
}

/** The most entries that an error lists as data, and in its message. */
const listedMax = 1_000
const namedMax = 10

export class MissingEntries {
  /** The first of them. */
  readonly listed: MissingEntry[] = []
  /** How many the sender did not give. */
  withheld = 0
  /** How many the disk did not take, or had no free path for. */
  refused = 0

  add(entry: MissingEntry): void {
    if (this.listed.length < listedMax) this.listed.push(entry)

    if (entry.reason === 'withheld' || entry.reason === 'unreadable') this.withheld++
    else this.refused++
  }

  /** Runs the writing of one entry, and notes a failure that concerns only this entry. */
  async unlessMissing(path: string, write: () => Promise<void>): Promise<void> {
    try {
      await write()
    } catch (error) {
      const reason = reasonOf(error)
      if (!reason) throw error

      this.add({ path, reason })
    }
  }

  requireNone(): void {
    if (this.withheld + this.refused > 0) throw new IncompleteError(this)
  }
}

/** Something of the user's is at the path of an entry that cannot replace it. */
export class BlockedError extends FilesError {
  constructor(path: string) {
    super('TARGET_EXISTS', `cannot write '${path}': ${reasons.blocked}`)
  }
}

function reasonOf(error: unknown): MissingReason | undefined {
  if (error instanceof BlockedError) return 'blocked'
  if (codeOf(error) === 'WITHHELD') return 'withheld'
  if (!(error instanceof FilesError)) return undefined

  const { code = '', syscall } = (error.cause ?? {}) as NodeJS.ErrnoException
  if (code === 'EFBIG') return 'large'

  const isUnsupported = ['EPERM', 'ENOSYS', 'ENOTSUP', 'EOPNOTSUPP', 'EIO'].includes(code)
  return syscall === 'symlink' && isUnsupported ? 'symlink' : undefined
}

function codeFor({ listed, withheld }: MissingEntries): FilesError['code'] {
  const isOnly = (...kinds: MissingReason[]) => withheld === 0 && listed.every(({ reason }) => kinds.includes(reason))

  if (isOnly('long', 'name', 'encoding', 'twin')) return 'NAME_INVALID'
  return isOnly('blocked') ? 'TARGET_EXISTS' : 'GET_INCOMPLETE'
}

export class IncompleteError extends FilesError {
  readonly missing: MissingEntries

  constructor(missing: MissingEntries) {
    const { listed, withheld, refused } = missing
    const named = listed.slice(0, namedMax)
    const groups = [...Map.groupBy(named, ({ reason }) => reason)].map(
      ([reason, entries]) => `${entries.map(({ path }) => `'${path}'`).join(', ')}: ${reasons[reason]}`,
    )
    const moreCount = withheld + refused - named.length
    if (moreCount > 0) groups.push(`${moreCount} more are missing too`)

    super(codeFor(missing), `cannot write ${groups.join('; ')}; everything else was written`)
    this.missing = missing
  }
}

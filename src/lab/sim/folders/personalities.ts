// The behavior of real file systems, for the simulated disk. Where Linux can mount the file system,
// test/folders/real-disks/personalities.slow.test.ts compares the simulation with a real mount.
// docs/internals/platform-tests.md lists those file systems.
import type { Capabilities } from '../../../content/files/system/capabilities.ts'

export interface Personality {
  capabilities: Partial<Capabilities>
  /** Maps names that differ only in case to the same string. */
  foldCase?(name: string): string
  /** The error code with which a name is refused. */
  refusalOf(name: string): 'ENAMETOOLONG' | 'EINVAL' | undefined
  /**
   * How file IDs are allocated. `counted`: never reused. `reused`: a new file gets the lowest free ID. `sequenced`:
   * like `reused`, with a count of reuses in the top 16 of 64 bits. `positional`: like `reused`, and a rename changes
   * the ID.
   */
  fileIds: 'counted' | 'reused' | 'sequenced' | 'positional'
  /** The resolution of the clock from which files get their timestamps. */
  tickMs: number
  /** Two paths can be swapped atomically with a call that potluck uses. */
  exchanges: boolean
  /** An open file cannot be read, renamed or removed, nor can a directory above it be renamed. */
  locksOpenFiles?: boolean
  /** True if the watcher reports that it has lost events. libuv passes such reports on only on Windows. */
  reportsLostEvents?: boolean
}

/**
 * Folds case like NTFS and exFAT. They map each UTF-16 unit through a table, so `ß` differs from `SS`. The table
 * converts a letter to uppercase only if converting it back gives the same letter.
 */
const upcase = (name: string): string =>
  name.replace(/./gs, (unit) => (unit.toUpperCase().toLowerCase() === unit ? unit.toUpperCase() : unit))

const refuseOver255Bytes: Personality['refusalOf'] = (name) =>
  Buffer.byteLength(name) > 255 ? 'ENAMETOOLONG' : undefined
const refuseOver255Units: Personality['refusalOf'] = (name) => (name.length > 255 ? 'ENAMETOOLONG' : undefined)
const hasForbiddenCharacter = (name: string): boolean =>
  /[\\:*?"<>|]/.test(name) || [...name].some((character) => character < ' ')
const refuseLongOrForbidden: Personality['refusalOf'] = (name) =>
  refuseOver255Units(name) ?? (hasForbiddenCharacter(name) ? 'EINVAL' : undefined)
/** Windows refuses names that end in a dot or a space, and device names with or without an extension. */
const isReservedByWindows = (name: string): boolean => /[. ]$|^(con|prn|aux|nul|com[1-9]|lpt[1-9])(\.|$)/i.test(name)

/** An idealized file system, which accepts every name and never reuses an ID. */
export const ideal: Personality = {
  capabilities: {},
  refusalOf: () => undefined,
  fileIds: 'counted',
  tickMs: 4,
  exchanges: true,
}

const ext4: Personality = {
  ...ideal,
  capabilities: { clones: false },
  refusalOf: refuseOver255Bytes,
  fileIds: 'reused',
}

const APFS: Personality = {
  capabilities: { type: 'unknown', bulkSync: false, foldsCase: true, unicode: 'equivalent' },
  foldCase: (name) => name.toUpperCase().toLowerCase(),
  refusalOf: refuseOver255Units,
  fileIds: 'counted',
  tickMs: 1,
  exchanges: false,
}

const withoutUnix = { foldsCase: true, modes: false, symlinks: false, clones: false }

/** NTFS as programs see it on Windows. */
const NTFS: Personality = {
  capabilities: { ...withoutUnix, type: 'unknown', bulkSync: false, earliestMs: Date.UTC(1601, 0) },
  foldCase: upcase,
  refusalOf: (name) => refuseLongOrForbidden(name) ?? (isReservedByWindows(name) ? 'EINVAL' : undefined),
  fileIds: 'sequenced',
  tickMs: 16,
  exchanges: false,
  locksOpenFiles: true,
  reportsLostEvents: true,
}

/** exFAT stores times in steps of 2 s, plus a 10 ms field that not every driver writes. It stores no file IDs. */
const exFAT: Personality = {
  capabilities: {
    ...withoutUnix,
    stableInodes: false,
    birthTimes: false,
    hardLinks: false,
    timeStepMs: 2_000,
    earliestMs: Date.UTC(1980, 0),
    latestMs: Date.UTC(2107, 11, 31),
  },
  // The case table of exFAT also maps the Greek final sigma.
  foldCase: (name) => upcase(name.replaceAll('\u03c2', '\u03c3')),
  refusalOf: refuseLongOrForbidden,
  fileIds: 'positional',
  tickMs: 10,
  exchanges: false,
}

export const personalities = {
  ext4,
  APFS,
  NTFS,
  exFAT,
  'HFS+': { ...APFS, capabilities: { ...APFS.capabilities, unicode: 'rewritten', timeStepMs: 1_000 } },
  FUSE: {
    ...ideal,
    refusalOf: refuseOver255Bytes,
    capabilities: { remote: true, stableInodes: false, birthTimes: false },
  },
} satisfies Record<string, Personality>

export type PersonalityName = keyof typeof personalities

/** The initial reuse count. It simulates a well-used disk, whose file IDs exceed 2^53. */
const firstSequence = 1_000n
const slotBits = 48

/** Hands out the file IDs of one disk. */
export class FileIds {
  readonly #scheme: Personality['fileIds']
  readonly #sequences = new Map<bigint, bigint>()
  #last = 0n

  constructor(scheme: Personality['fileIds']) {
    this.#scheme = scheme
  }

  next(existing: Iterable<{ id: bigint }>): bigint {
    if (this.#scheme === 'counted') return ++this.#last

    const used = new Set(Array.from(existing, ({ id }) => BigInt.asUintN(slotBits, id)))
    let slot = 2n
    while (used.has(slot)) slot++
    if (this.#scheme !== 'sequenced') return slot

    const sequence = this.#sequences.get(slot) ?? firstSequence
    this.#sequences.set(slot, sequence + 1n)
    return (sequence << BigInt(slotBits)) + slot
  }
}

// The rules for when a machine may stop keeping blocks. Garbage collection keeps every block that is reachable from a
// root, so blocks are deleted only after a root is released or replaced. Every such change has a `Reason` and goes
// through `GcRoots.change`, which takes three steps:
// 1. It refuses a reason that the root does not permit (`isPermitted`).
// 2. It lets locks and custody take over the blocks (`protectionOf`). A *lock* keeps content until a date. *Custody*
//    keeps released content for a retention period, in case the release was not legitimate.
// 3. It logs the release (copy-log.ts).
//
// A *group* is a list of blocks that is replicated as a unit, and changes by *revisions*. A *holder* keeps a copy, and
// *proves* it in an audit.
import type { CID } from 'multiformats/cid'
import type { PeerId } from './peer.ts'
import type { BlockWriter, Deferrable, PreparedRows } from './ports.ts'

export type Reason = Cause & {
  /** This machine's user has asked for the release, so it does not depend on a record that could be forged. */
  isVoluntary?: boolean
}

type Cause =
  /**
   * `provers` have just proven their copies of `root`. For a group that was written here they may include this machine.
   * `isExcluded`: this machine is not allowed to be a holder.
   */
  | { kind: 'proven'; root: CID; provers: readonly PeerId[]; isExcluded?: boolean }
  /** The root's blocks are now in groups, which either have proven copies or are kept here until they do. */
  | { kind: 'grouped'; provers?: readonly PeerId[] }
  /**
   * The records show that the pin or folder was removed, and its time in the trash is over or its space is needed.
   */
  | { kind: 'ended' }
  /** The period for which the root was kept has passed, by a measure that a jump of the clock cannot advance. */
  | { kind: 'expired' }
  /** An admin has released the content. */
  | { kind: 'released' }
  /** A link, an upload or a request that was made on this machine has ended or failed. */
  | { kind: 'withdrawn' }
  /** A later revision replaces the root. `isExtension`: that revision includes all its blocks and keeps them here. */
  | { kind: 'superseded'; by?: CID; isExtension?: boolean }
  /** A replica that was never complete cannot be completed here. */
  | { kind: 'unfinished' }
  /** The content can be rebuilt or fetched again. */
  | { kind: 'cache' }
  /** The root block cannot be read, so it protects nothing. */
  | { kind: 'damaged' }
  /**
   * The component that set the root has no table entry for it: this machine has left its cluster, or potluck before
   * 0.4.0 crashed between writing the root and the entry.
   */
  | { kind: 'leftover' }

/** The only reasons for which a root may be released, by the prefix of its name. */
const permittedReasons: Record<string, readonly Reason['kind'][]> = {
  lock: ['expired', 'released', 'superseded', 'leftover'],
  custody: ['expired', 'released', 'leftover'],
  group: ['proven', 'ended', 'released', 'superseded', 'unfinished', 'leftover'],
}

export function isPermitted(name: string, { kind }: Reason): boolean {
  // The roots of encrypted content have the same names below `vault/`.
  const [prefix = ''] = name.replace(/^vault\//, '').split('/', 1)
  return !Object.hasOwn(permittedReasons, prefix) || permittedReasons[prefix]!.includes(kind)
}

/** How locks and custody take over the blocks of a copy before its root is released. */
export interface Protection {
  /** The locks in the copy's record get roots of their own. */
  locks: boolean
  custody?: CustodyRule
}

type CustodyRule =
  /** Custody keeps the root. */
  | { rule: 'always' }
  /** Custody keeps the root if `next` lacks any of its blocks. */
  | { rule: 'unlessContained'; next: CID }
  /**
   * Custody keeps the root unless enough machines have proven copies (`isSafeMove`). Too few could be compromised, and
   * delete theirs once this one is gone.
   */
  | { rule: 'unlessMoved'; provers: readonly PeerId[] }

type Copy = 'replica' | 'own' | 'written'

/**
 * Decides how the blocks of a copy are protected when its root is released. A `replica` is held for the cluster, an
 * `own` copy was pinned here, and a `written` group was made here and is not proven elsewhere yet. Other roots need no
 * protection: their content is also in one of these three, or is not promised to anybody.
 */
export function protectionOf(copy: Copy, root: CID, reason: Reason): Protection {
  const locks = needsLockRoots(copy, root, reason)
  if (reason.isVoluntary) return { locks }

  return { locks, custody: custodyRuleOf(copy, root, reason) }
}

/**
 * Locks get roots of their own, with two exceptions for a written group: holders have proven it, and so accepted its
 * locks, or a later revision keeps all its blocks here.
 */
function needsLockRoots(copy: Copy, root: CID, reason: Reason): boolean {
  if (copy !== 'written') return true

  const isExtended = reason.kind === 'superseded' && reason.isExtension === true
  return !isExtended && !isProofOf(root, reason)
}

function custodyRuleOf(copy: Copy, root: CID, reason: Reason): CustodyRule {
  const successor = successorIn(reason)

  // A written group may exist nowhere else, so custody keeps it unless a successor has all its blocks.
  if (copy === 'written') return successor ? { rule: 'unlessContained', next: successor } : { rule: 'always' }

  // A replica or an own copy is either replaced by a later revision, or dropped.
  if (successor && reason.kind === 'superseded') return { rule: 'unlessContained', next: successor }

  // Provers count only for a dropped replica.
  const provers = copy === 'replica' && isProofOf(root, reason) ? reason.provers : []
  return { rule: 'unlessMoved', provers }
}

/** True if the reason says that machines have proven this very root, and not another revision. */
function isProofOf(root: CID, reason: Reason): reason is Extract<Reason, { kind: 'proven' }> {
  return reason.kind === 'proven' && reason.root.equals(root)
}

/** The root that takes the place of the released one, if the reason names it. */
function successorIn(reason: Reason): CID | undefined {
  if (reason.kind === 'proven') return reason.root
  if (reason.kind === 'superseded') return reason.by
  return undefined
}

export interface RootEdit {
  /** A CID stands for the pin of that CID, which is a root without a name. */
  name: string | CID
  /** Undefined releases the current root. The blocks of a new root must be leased until the change is durable. */
  root: CID | undefined
  /** Keeps only the blocks that can have links, and none of the raw blocks that hold file data. */
  metadataOnly?: boolean | undefined
}

/** An atomic change of roots and table rows: all of it becomes durable, or none. */
export interface RootsChange extends Deferrable {
  edits: readonly RootEdit[]
  /** Applies to the roots that the edits release, replace or reduce to metadata. */
  reason: Reason
  /** For the log: the CID of the pin that these roots belong to, which a group's name does not contain. */
  subject?: string | undefined
  /** A pin that exists under the other version of its CID is then pinned under both, instead of being replaced. */
  keepsOtherVersion?: boolean | undefined
  rows?: PreparedRows | undefined
  /** A writer to flush. Its last blocks are committed in the same transaction, unless the change is deferred. */
  writer?: Pick<BlockWriter, 'flush'> | undefined
}

/** Called and awaited before a root is released. If it rejects, the root is kept. */
export type Guard = (name: string | CID, root: CID, reason: Reason) => Promise<void> | undefined

export const superseded: Reason = { kind: 'superseded' }

type KeepOptions = Omit<RootsChange, 'edits' | 'reason'> & { drops?: string | undefined; metadataOnly?: boolean }

/** The roots of a store, or a view of them. */
export abstract class NamedRoots {
  abstract kept(name: string): CID | undefined
  abstract names(prefix: string): string[]
  /** Durable when it resolves. */
  abstract change(change: RootsChange): Promise<void>
  /** Installs a guard. The returned function removes it. */
  abstract guard(guard: Guard): () => void

  /**
   * Keeps a root under a name, replacing the previous one. The root named `drops`, if given, is released in the same
   * change.
   */
  keep(name: string, root: CID, { drops, metadataOnly, ...changeOptions }: KeepOptions = {}): Promise<void> {
    const edits: RootEdit[] = [{ name, root, metadataOnly }]
    if (drops !== undefined) edits.push({ name: drops, root: undefined })

    return this.change({ ...changeOptions, edits, reason: superseded })
  }

  async release(names: readonly string[], reason: Reason, rows?: PreparedRows): Promise<void> {
    if (names.length > 0 || rows) await this.change({ edits: releasesOf(names), reason, rows })
  }
}

export function releasesOf(names: readonly string[]): RootEdit[] {
  return names.map((name) => ({ name, root: undefined }))
}

/** Named roots that are stored with a prefix before their names, or under other CIDs. */
export class RootsView extends NamedRoots {
  readonly #roots: NamedRoots
  readonly #prefix: string
  readonly #toStoredCid: (cid: CID) => CID
  readonly #fromStoredCid: (cid: CID) => CID

  constructor(roots: NamedRoots, { prefix = '', stored = (cid: CID): CID => cid, shown = (cid: CID): CID => cid }) {
    super()
    this.#roots = roots
    this.#prefix = prefix
    this.#toStoredCid = stored
    this.#fromStoredCid = shown
  }

  kept(name: string): CID | undefined {
    const root = this.#roots.kept(this.#prefix + name)
    return root && this.#fromStoredCid(root)
  }

  names(prefix: string): string[] {
    return this.#roots.names(this.#prefix + prefix).map((name) => name.slice(this.#prefix.length))
  }

  change({ edits, ...rest }: RootsChange): Promise<void> {
    const stored = ({ name, root, metadataOnly }: RootEdit): RootEdit => ({
      name: this.#prefix + name,
      root: root && this.#toStoredCid(root),
      metadataOnly,
    })
    return this.#roots.change({ ...rest, edits: edits.map(stored) })
  }

  guard(guard: Guard): () => void {
    return this.#roots.guard((name, root, reason) => {
      const isInView = typeof name === 'string' && name.startsWith(this.#prefix)
      if (!isInView) return undefined

      return guard(name.slice(this.#prefix.length), this.#fromStoredCid(root), reason)
    })
  }
}

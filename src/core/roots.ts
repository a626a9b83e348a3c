// When a machine may stop keeping blocks. Garbage collection deletes only blocks that are below no root, so the decision to delete
// is the release or replacement of a root. Each one has a reason from this file and passes one gate, `GcRoots.change`, which
// refuses a reason that the root does not permit, and lets locks and custody take over the blocks first. It also
// logs the release of every copy (copy-log.ts).
import type { CID } from 'multiformats/cid'
import type { PeerId } from './peer.ts'
import type { BlockWriter, Deferrable, PreparedRows } from './ports.ts'

export type Reason =
  /** These holders have just proven their copies of `root`. For a written group, this machine may be one of them. `isExcluded`: it may not be one. */
  (
    | { kind: 'proven'; root: CID; provers: readonly PeerId[]; isExcluded?: boolean }
    /** Groups list the same blocks, and either have proven copies or have a root here until they do. */
    | { kind: 'grouped'; provers?: readonly PeerId[] }
    /** The records show that the pin or folder was removed, and its time in the trash is over or its space is needed. */
    | { kind: 'ended' }
    /** Its period has passed in proven time. */
    | { kind: 'expired' }
    /** An admin has released it. */
    | { kind: 'released' }
    /** A link, an upload or a request that was made on this machine has ended or failed. */
    | { kind: 'withdrawn' }
    /** A later revision replaces it. `isExtension`: that has all its blocks, and keeps them here. */
    | { kind: 'superseded'; by?: CID; isExtension?: boolean }
    /** A replica that was never complete cannot be completed here. */
    | { kind: 'unfinished' }
    /** It can be rebuilt or fetched again. */
    | { kind: 'cache' }
    /** The root block cannot be read, so it protects nothing. */
    | { kind: 'damaged' }
    /** It has no row: this machine has left its cluster, or a release before 0.4.0 crashed between two writes. */
    | { kind: 'leftover' }
  ) & {
    /** This machine's user has asked for it, so it does not rest on a record that could be forged. */
    isVoluntary?: boolean
  }

/** By prefix of the name, the only reasons for which such a root may go. */
const permitted: Record<string, readonly Reason['kind'][]> = {
  lock: ['expired', 'released', 'superseded', 'leftover'],
  custody: ['expired', 'released', 'leftover'],
  group: ['proven', 'ended', 'released', 'superseded', 'unfinished', 'leftover'],
}

export function isPermitted(name: string, { kind }: Reason): boolean {
  const [prefix = ''] = name.replace(/^vault\//, '').split('/', 1)
  return !Object.hasOwn(permitted, prefix) || permitted[prefix]!.includes(kind)
}

/** What takes over the blocks of a copy before its root goes. */
export interface Protection {
  /** The locks in its record get roots of their own. */
  locks: boolean
  custody?: /** It keeps the root. */
    | { rule: 'always' }
    /** It keeps the root if `next` lacks any of its blocks. */
    | { rule: 'unlessContained'; next: CID }
    /** It keeps the root unless the provers are too many to have conspired. */
    | { rule: 'unlessMoved'; provers: readonly PeerId[] }
}

/**
 * A `replica` is held for the cluster, an `own` copy was pinned here, and a `written` group was made here and is not proven
 * elsewhere yet. Other roots have no protection: their content is in one of these three, or is not promised to anybody.
 */
export function protectionOf(copy: 'replica' | 'own' | 'written', root: CID, reason: Reason): Protection {
  const next = reason.kind === 'proven' ? reason.root : reason.kind === 'superseded' ? reason.by : undefined
  const isProven = reason.kind === 'proven' && reason.root.equals(root)
  // Holders that prove a written group have accepted its locks.
  const locks = !(copy === 'written' && (isProven || (reason.kind === 'superseded' && reason.isExtension)))
  if (reason.isVoluntary) return { locks }
  if (next && (copy === 'written' || reason.kind === 'superseded'))
    return { locks, custody: { rule: 'unlessContained', next } }
  if (copy === 'written') return { locks, custody: { rule: 'always' } }
  return { locks, custody: { rule: 'unlessMoved', provers: copy === 'replica' && isProven ? reason.provers : [] } }
}

export interface RootEdit {
  /** A CID stands for the pin of that CID, which is a root without a name. */
  name: string | CID
  /** Undefined releases it. The blocks must be leased until the change is durable. */
  root: CID | undefined
  /** Keeps only the blocks that can have links, and none of the raw blocks that hold file data. */
  metadataOnly?: boolean | undefined
}

/** Everything in it becomes durable together, or nothing does. */
export interface RootsChange extends Deferrable {
  edits: readonly RootEdit[]
  /** Applies to the roots that the edits release, replace or reduce to metadata. */
  reason: Reason
  /** For the log: the CID of the pin that these roots belong to, which the name of a group does not tell. */
  subject?: string | undefined
  rows?: PreparedRows | undefined
  /** It is flushed, and its last blocks share the transaction unless that is deferred. */
  writer?: Pick<BlockWriter, 'flush'> | undefined
}

/** Called before a root goes, which waits for the result. If that rejects, the root stays. */
export type Guard = (name: string | CID, root: CID, reason: Reason) => Promise<void> | undefined

export const superseded: Reason = { kind: 'superseded' }

/** The roots of a store, or a view of them. */
export abstract class NamedRoots {
  abstract kept(name: string): CID | undefined
  abstract names(prefix: string): string[]
  /** Durable when it resolves. */
  abstract change(change: RootsChange): Promise<void>
  /** Applies until the returned function is called. */
  abstract guard(guard: Guard): () => void

  /** Keeps a root under a name. It supersedes the one that was there, and the one under the name `drops`. */
  keep(
    name: string,
    root: CID,
    {
      drops,
      metadataOnly,
      ...how
    }: Omit<RootsChange, 'edits' | 'reason'> & { drops?: string | undefined; metadataOnly?: boolean } = {},
  ): Promise<void> {
    const edits = [{ name, root, metadataOnly }, ...releasesOf(drops === undefined ? [] : [drops])]
    return this.change({ ...how, edits, reason: superseded })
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
  readonly #stored: (cid: CID) => CID
  readonly #shown: (cid: CID) => CID

  constructor(roots: NamedRoots, { prefix = '', stored = (cid: CID): CID => cid, shown = (cid: CID): CID => cid }) {
    super()
    this.#roots = roots
    this.#prefix = prefix
    this.#stored = stored
    this.#shown = shown
  }

  kept(name: string): CID | undefined {
    const root = this.#roots.kept(this.#prefix + name)
    return root && this.#shown(root)
  }

  names(prefix: string): string[] {
    return this.#roots.names(this.#prefix + prefix).map((name) => name.slice(this.#prefix.length))
  }

  change({ edits, ...rest }: RootsChange): Promise<void> {
    const stored = ({ name, root, metadataOnly }: RootEdit): RootEdit => ({
      name: this.#prefix + name,
      root: root && this.#stored(root),
      metadataOnly,
    })
    return this.#roots.change({ ...rest, edits: edits.map(stored) })
  }

  guard(guard: Guard): () => void {
    return this.#roots.guard((name, root, reason) =>
      typeof name === 'string' && name.startsWith(this.#prefix)
        ? guard(name.slice(this.#prefix.length), this.#shown(root), reason)
        : undefined,
    )
  }
}

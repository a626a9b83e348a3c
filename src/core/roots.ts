// The rules for when a machine may stop keeping blocks. Garbage collection keeps every block that is reachable from a
// root, so blocks are deleted only after a root is released or replaced. Every such change has a `Reason`, and the
// store (`GcRoots.change`) handles it in three steps:
// 1. It refuses a reason that the root does not permit (`isPermitted`).
// 2. It lets locks and custody take over the blocks (root-protection.ts).
// 3. It logs the release (copy-log.ts).
//
// A *group* is a list of blocks that is replicated as a unit. A *holder* keeps a copy, and *proves* it in an audit.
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

export interface RootEdit {
  /** A CID stands for the pin of that CID, which is a root without a name. */
  name: string | CID
  /** Undefined releases the current root. The blocks of a new root must be leased until the change is durable. */
  root: CID | undefined
  /** Keeps only the blocks that can have links, and none of the raw blocks that hold file data. */
  metadataOnly?: boolean | undefined
  /** For a pin: its new label. Without one it keeps the label that it has. */
  label?: string | undefined
  /** For a pin that only names keep: the edit leaves a pin alone that was made in any other way. */
  isForNames?: boolean | undefined
  /** For a pin outside a cluster: the edit makes or ends only this request of the Pinning Service API. */
  request?: string | undefined
  /** The pin ends because a newer version has replaced it, and not because its content is unwanted. */
  isReplaced?: boolean | undefined
  /** For a pin outside a cluster: when it ends, unless it is pinned for longer already. Without one it never does. */
  expiry?: Expiry | undefined
  /** The release of a pin takes effect only if the pin still expires at this time. */
  ifExpiresMs?: number | undefined
}

export interface Expiry {
  atMs: number
  /** Stands for a name that came with the expiry, which therefore does not wait for it. */
  tag: string | undefined
}

/** An atomic change of roots and table rows: all of it becomes durable, or none. */
export interface RootsChange extends Deferrable {
  edits: readonly RootEdit[]
  /** Applies to the roots that the edits release, replace or reduce to metadata. */
  reason: Reason
  /** For the log: the CID of the pin that these roots belong to, which a group's name does not contain. */
  subject?: string | undefined
  /** If set, pinning a CIDv1 whose CIDv0 is pinned (or the reverse) leaves both pinned, instead of replacing one. */
  keepsOtherVersion?: boolean | undefined
  /** Set for a local pin, whose requests stay. A cluster has those in its records, so its edits end the local ones. */
  keepsRequests?: boolean | undefined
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

interface ViewOptions {
  prefix?: string | undefined
  /** Converts a CID of the view to the CID under which it is stored. */
  stored?: ((cid: CID) => CID) | undefined
  /** The inverse of `stored`. */
  shown?: ((cid: CID) => CID) | undefined
}

const sameCid = (cid: CID): CID => cid

/** Named roots that are stored with a prefix before their names, or under other CIDs. */
export class RootsView extends NamedRoots {
  readonly #roots: NamedRoots
  readonly #prefix: string
  readonly #toStoredCid: (cid: CID) => CID
  readonly #fromStoredCid: (cid: CID) => CID

  constructor(roots: NamedRoots, { prefix = '', stored = sameCid, shown = sameCid }: ViewOptions) {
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

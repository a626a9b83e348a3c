// Looks up the *target* of a link: the file or directory that its REF names now. A link remembers the folder or name
// that it was made for (`source`), and whether the last lookup found that the target no longer exists (`wasGone`).
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import { Lru } from '../../base/lru.ts'
import { resolvePath } from '../../content/files/read/resolve.ts'
import { limits } from '../../core/limits.ts'
import { linkTimes } from './limits.ts'
import { keyOf, type Link, type LinkTable } from './link-table.ts'
import type { LinksDeps } from './links-deps.ts'
import { SourceLookup } from './source.ts'

export interface StoredLinks {
  table: LinkTable
  /** The link with this secret, unless it has ended. */
  find(secret: string): Link | undefined
}

type TargetsDeps = Pick<LinksDeps, 'reading' | 'clock' | 'peer' | 'needFolders' | 'store'>

export class LinkTargets {
  readonly #deps: TargetsDeps
  readonly #links: StoredLinks
  /** Recently resolved CIDs of links that follow a name or folder, by secret. */
  readonly #recentLookups = new Lru<string, { cid: CID; untilMs: number; wasOpen: boolean }>(limits.linksMax)

  constructor(deps: TargetsDeps, links: StoredLinks) {
    this.#deps = deps
    this.#links = links
  }

  /** The link's current CID, or the last known one if resolving fails. Throws if the target no longer exists. */
  async shownBy(link: Link, options: Abortable): Promise<CID> {
    if (!link.follows) return link.shown!

    const { reading, clock } = this.#deps
    const nowMs = clock.monotonicMs()
    const cached = this.#recentLookups.get(link.secret)
    // A folder that has closed since the last lookup may have been removed.
    const isFresh = cached && cached.untilMs > nowMs && (!cached.wasOpen || this.isFolderOpen(link))
    if (isFresh) return cached.cid

    const { restrict } = this.lookupFor(link)
    const cid = await reading
      .run(link.ref, 'link', { ...options, restrict }, async (content, resolved, signal) => {
        return (await resolvePath(content, resolved, { signal })).cid
      })
      .catch((error: unknown) => this.#lastShownOrThrow(link, error, options))

    this.#recentLookups.set(link.secret, { cid, untilMs: nowMs + linkTimes.freshMs, wasOpen: this.isFolderOpen(link) })
    return cid
  }

  /** After a failed lookup, a link keeps showing its last content, unless its target is known to be gone. */
  async #lastShownOrThrow(link: Link, error: unknown, { signal }: Abortable): Promise<CID> {
    signal?.throwIfAborted()

    if (isGone(error)) {
      await this.storeFindings(link, { wasGone: true })
      throw error
    }
    if (link.wasGone) throw error

    return link.shown!
  }

  isFolderOpen({ source }: Link): boolean {
    const folderIds = source?.folderIds
    if (!folderIds) return false

    const open = this.#deps.peer.online?.folders?.all() ?? []
    return open.some(({ ids, access }) => access !== 'none' && ids.some((id) => folderIds.includes(id)))
  }

  /**
   * True if visitors are told that the target does not exist. A link is looked up only if it was gone before, or its
   * folder is not among `existingFolderIds`. Without that set, the last lookup decides.
   */
  async isTargetGone(
    link: Link,
    existingFolderIds: ReadonlySet<string> | undefined,
    options: Abortable,
  ): Promise<boolean> {
    if (!existingFolderIds) return link.wasGone === true

    const lacksFolder = link.source?.folderIds?.every((id) => !existingFolderIds.has(id))
    if (!lacksFolder && !link.wasGone) return false

    return await this.shownBy(link, options).then(() => false, isGone)
  }

  /** Whether listing this link requires asking which folders still exist. */
  needsFolderLookup(link: Link): boolean {
    if (link.inbox !== undefined || link.wasGone === true) return true

    const followsFolder = link.follows && Boolean(link.source?.folderIds)
    return followsFolder && !this.isFolderOpen(link)
  }

  /** A lookup that accepts only the folder or name that the link was made for. Without a link, it accepts any. */
  lookupFor(link: Link | undefined): SourceLookup {
    const { needFolders, store } = this.#deps

    return new SourceLookup(needFolders, link && { ...link, kept: store.pins.kept(rootNameOf(link)) })
  }

  /** Stores what a lookup has found out, if that is new. */
  async storeFindings(
    { secret, ref }: Pick<Link, 'secret' | 'ref'>,
    found: Partial<Pick<Link, 'source' | 'wasGone'>>,
  ): Promise<void> {
    const link = this.#links.find(secret)
    if (link?.ref !== ref) return

    const next = { ...link, ...found }
    const isNew = next.wasGone !== link.wasGone || JSON.stringify(next.source) !== JSON.stringify(link.source)
    if (isNew) await this.#links.table.put(next)
  }
}

/** The name of the store root that protects a link's content from garbage collection. */
export function rootNameOf({ secret }: Pick<Link, 'secret'>): string {
  return `link/${keyOf(secret)}`
}

/** True if the lookup established that the target does not exist, as opposed to failing. */
export function isGone(error: unknown): boolean {
  return ['REF_NOT_FOUND', 'PATH_NOT_FOUND'].includes(codeOf(error) ?? '')
}

// Looks up the *target* of a link: the file or directory that its REF names now. A link remembers the folder or name
// that it was made for (`source`), its item in that folder (`item`), and whether the last lookup found that the target no longer exists (`wasGone`).

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { useFallback } from '../../../base/failures.ts'
import { Lru } from '../../../base/lru.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { limits } from '../../../core/limits.ts'
import { markOf } from '../../../folders/map/item-marks.ts'
import type { Space } from '../../../folders/private/private-folder.ts'
import { isHiddenPath } from '../../ground/local-paths/hidden.ts'
import type { Resolved } from '../../ground/reading/reading.ts'
import { linkRootPrefix } from '../../home/tables.ts'
import { requireRecords } from '../../node/membership.ts'
import type { FolderView } from '../gate/folder-filter.ts'
import type { Passage, Selected, SelectOptions } from '../gate/gate.ts'
import { OnlyLinkedError } from '../gate/imported-links.ts'
import { linkTimes } from './limits.ts'
import { followItem } from './link-item.ts'
import { isSameLink, keyOf, type Link, type LinkTable } from './link-table.ts'
import type { LinksDeps } from './links-deps.ts'
import { SourceLookup } from './source.ts'
import type { TicketFilter } from './ticket-filter.ts'

export interface StoredLinks {
  table: LinkTable
  ticketFilter: TicketFilter
  /** The link with this secret, unless it has ended. */
  find(secret: string): Link | undefined
}

/** What a lookup finds out about a link. */
export type Findings = Partial<
  Pick<Link, 'ref' | 'source' | 'item' | 'wasGone' | 'hasNameEnded' | 'isMovedToHidden' | 'ticketHidden'>
>

interface RecentLookup {
  /** An error if the item was missing. Finding that out takes a search, which visitors must not repeat at will. */
  shown: CID | Error
  untilMs: number
  wasOpen: boolean
}

type TargetsDeps = Pick<LinksDeps, 'gate' | 'clock' | 'peer' | 'needFolders' | 'needOnline' | 'store'>

export class LinkTargets {
  readonly #deps: TargetsDeps
  readonly #links: StoredLinks
  readonly #startedMs: number
  /** Recently resolved CIDs of links that follow a name or folder, by secret. */
  readonly #recentLookups = new Lru<string, RecentLookup>(limits.linksMax)

  constructor(deps: TargetsDeps, links: StoredLinks) {
    this.#deps = deps
    this.#links = links
    this.#startedMs = Math.floor(deps.clock.nowMs())
  }

  /** The link's current CID, or the last known one if resolving fails. Throws if the target no longer exists. */
  async shownBy(link: Link, options: Abortable): Promise<CID> {
    if (!link.follows) return link.shown!

    const { clock } = this.#deps
    const nowMs = clock.monotonicMs()
    const cached = this.#recentLookups.get(link.secret)
    // A folder that has closed since the last lookup may have been removed.
    const isFresh = cached && cached.untilMs > nowMs && (!cached.wasOpen || this.isFolderOpen(link))

    const shown = isFresh ? cached.shown : await this.#lookUpAndRemember(link, nowMs, options)
    if (shown instanceof Error) throw shown
    return shown
  }

  async #lookUpAndRemember(link: Link, nowMs: number, options: Abortable): Promise<CID | Error> {
    const shown = await this.lookUp(link, options)
      .catch((error: unknown) => this.#lastShownOrThrow(link, error, options))
      .catch((error: unknown) => {
        if (error instanceof Error && codeOf(error) === 'PATH_NOT_FOUND') return error
        throw error
      })

    this.#recentLookups.set(link.secret, {
      shown,
      untilMs: nowMs + linkTimes.freshMs,
      wasOpen: this.isFolderOpen(link),
    })
    return shown
  }

  /** Resolves a link that follows its REF, and stores where its item is now. */
  lookUp(given: Link, options: Abortable): Promise<CID> {
    // Read the link again, because another lookup may have followed a rename.
    const link = this.#links.find(given.secret) ?? given
    const lookup = this.lookupFor(link)
    const { restrict, opensPrivate } = lookup

    return this.#deps.gate.read(link, { ...options, restrict, opensPrivate }, async (passage) => {
      const { cid } = await this.select(link, lookup, passage)
      return cid
    })
  }

  /**
   * Selects what a link shows. In a folder, that is the item that the link was made for, wherever it is now. `findings`
   * have been stored, unless the link is new.
   */
  async select(
    link: Link,
    lookup: SourceLookup,
    passage: Passage,
    { linked }: Pick<SelectOptions, 'linked'> = {},
  ): Promise<Selected & { findings: Findings }> {
    const isNew = !link.shown
    let findings: Findings = { source: lookup.found }

    const locate = async (view: FolderView, lastPath: string): Promise<string> => {
      if (lastPath === '' || !link.follows) return lastPath
      if (isNew) {
        findings = { ...findings, item: await markOf(view, lastPath) }
        return lastPath
      }

      const times = { nowMs: this.#deps.clock.nowMs(), startedMs: this.#startedMs }
      const { isPresent, path, item } = await followItem(view, link, lastPath, times)
      const ref = path === lastPath ? link.ref : `${lookup.found!.name}/${path}`
      const isMovedToHidden = (isHiddenPath(path) && (link.isMovedToHidden || !isHiddenPath(lastPath))) || undefined
      findings = { ...findings, ref, item, isMovedToHidden }

      // Browsers are refused by the stored link, so this cannot wait for a conclusive lookup.
      if (isMovedToHidden) await this.storeFindings(link, { isMovedToHidden })
      if (isPresent) return path

      await this.storeFindings(link, { ...findings, wasGone: true })
      throw new FilesError('PATH_NOT_FOUND', `the '${link.ref}' that this link was made for is no longer there`)
    }

    const selected = await passage.select({ locate, linked, earlier: link.shown })

    // `doubt` is set if members that did not answer may have that folder or name. A known source stays the same then.
    if (!isNew && !passage.resolved.doubt) await this.storeFindings(link, findings)
    else if (link.source) await this.storeFindings(link, { source: lookup.found })
    if (!link.ticketHidden || passage.resolved.isPinned) return { ...selected, findings }

    const cid = await this.#withoutLaterHidden(link, selected.cid, passage)
    return { ...selected, cid, findings: { ...findings, ticketHidden: 'noted' } }
  }

  async #withoutLaterHidden(link: Link, cid: CID, passage: Passage): Promise<CID> {
    const { ticketFilter, find } = this.#links
    // Read the link again, because another lookup may have noted its hidden files.
    const { secret, shown, ticketHidden } = find(link.secret) ?? link

    if (ticketHidden !== 'noted') {
      await ticketFilter.allow(secret, ticketHidden === 'shown' ? shown! : cid, passage)
      await this.storeFindings(find(secret) ?? link, { ticketHidden: 'noted' })
    }
    return await ticketFilter.filtered(secret, cid, passage)
  }

  /**
   * Notes the hidden files of a ticket from before potluck 0.9.0. If its target cannot be read now, those that it last
   * had count, and not those that a later lookup finds.
   */
  async noteHiddenFiles(link: Link, options: Abortable): Promise<void> {
    await this.lookUp(link, options).catch(useFallback)
    options.signal?.throwIfAborted()

    const stored = this.#links.find(link.secret)
    if (stored?.ticketHidden === 'next') await this.storeFindings(stored, { ticketHidden: 'shown' })
  }

  /**
   * Where to read a root that a link shows. A CID alone must not decide that: a member who cannot read a private folder
   * may know its CIDs, and put one into a name or another folder.
   */
  placeOf(link: Link, root: CID): Resolved {
    const { store, peer } = this.#deps
    const { source, follows, shown } = link
    if (store.has(root)) return { root, path: [] }

    const kept = store.pins.kept(rootNameOf(link))
    const isChosenContent = root.equals(shown) && (!follows || source?.isOwnValue === true)
    const isChosen = ({ id, store }: Space): boolean =>
      source?.folderIds?.includes(id) || (isChosenContent && store.hide(root).equals(kept))

    return { root, path: [], space: peer.online?.folders?.private.all().find(isChosen) }
  }

  /** After a failed lookup, a link keeps showing its last content, unless its target is known to be gone. */
  async #lastShownOrThrow(link: Link, error: unknown, { signal }: Abortable): Promise<CID> {
    signal?.throwIfAborted()

    // What the link last stored has been replaced, also if the new content is refused.
    const isRefused = error instanceof OnlyLinkedError
    if (isRefused || isGone(error)) {
      await this.storeFindings(link, { wasGone: true })
      throw isRefused ? new FilesError('PATH_NOT_FOUND', 'the present content of this link is not given out') : error
    }
    if (link.wasGone || codeOf(error) === 'CONTENT_DENIED') throw error

    return link.shown!
  }

  isFolderOpen({ source }: Link): boolean {
    const folderIds = source?.folderIds
    if (!folderIds) return false

    const open = this.#deps.peer.online?.folders?.all() ?? []
    return open.some(({ ids, access }) => access !== 'none' && ids.some((id) => folderIds.includes(id)))
  }

  /**
   * True if visitors are told that the target does not exist. A link is looked up only if its folder is open here, if it
   * was gone before, or if its folder is not among `existingFolderIds`. Without that set, the last lookup decides.
   */
  async isTargetGone(
    link: Link,
    existingFolderIds: ReadonlySet<string> | undefined,
    options: Abortable,
  ): Promise<boolean> {
    if (link.follows && this.isFolderOpen(link))
      return await this.lookUp(link, options).then(
        () => false,
        (error: unknown) => isGone(error) || link.wasGone === true,
      )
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
    const { needFolders, needOnline, store, clock } = this.#deps
    const deps = {
      folders: needFolders,
      records: () => requireRecords(needOnline().components),
      clock,
      onNameEnded: () => this.storeFindings(link!, { hasNameEnded: true, wasGone: true }),
    }

    return new SourceLookup(deps, link && { ...link, kept: store.pins.kept(rootNameOf(link)) })
  }

  /** Stores what a lookup has found out, if that is new. */
  async storeFindings({ secret, ref }: Pick<Link, 'secret' | 'ref'>, found: Findings): Promise<void> {
    const link = this.#links.find(secret)
    if (link?.ref !== ref) return

    const next = { ...link, ...found }
    if (!isSameLink(next, link)) await this.#links.table.put(next)
  }
}

/** The name of the store root that protects a link's content from garbage collection. */
export function rootNameOf({ secret }: Pick<Link, 'secret'>): string {
  return linkRootPrefix + keyOf(secret)
}

/** True if the lookup established that the target does not exist, as opposed to failing. */
export function isGone(error: unknown): boolean {
  return ['REF_NOT_FOUND', 'PATH_NOT_FOUND'].includes(codeOf(error) ?? '')
}

// Links are URLs that show a file or directory to people without potluck. Each belongs to the machine that created it,
// whose gateway serves it. That machine keeps the content until the link ends, independently of pins. A link that
// follows a name or folder is resolved and fetched periodically, so that it stays current and works while other
// machines are offline.
// A link's REF is the text that says what it shows, and `shown` is the CID that this last resolved to. An upload link
// has an `inbox` instead. A *ticket* lets another person's potluck open the link.

import type { CID } from 'multiformats/cid'
import * as commands from '../../advice/commands.ts'
import type { LinkInfo } from '../../api/links.ts'
import type { LongOptions } from '../../api/operation.ts'
import type { PeerLinks } from '../../api/operations.ts'
import { type Abortable, linkedController } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { loggedUnlessAborted } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { Lru } from '../../base/lru.ts'
import type { Random } from '../../base/random.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { resolvePath } from '../../content/files/read/resolve.ts'
import type { Pins } from '../../content/pins/pins.ts'
import type { Store } from '../../content/store/open.ts'
import { hasTicket } from '../../core/input/pasted-message.ts'
import { normalizeRef } from '../../core/input/pasted-ref.ts'
import { limits } from '../../core/limits.ts'
import { lastName, parseRef, type Ref } from '../../core/ref.ts'
import type { Reason } from '../../core/roots.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import { decodeGuestTicket, encodeGuestTicket } from '../../network/p2p/door/ticket.ts'
import { NodeError } from '../home/errors.ts'
import type { Online } from '../node/online.ts'
import type { Operations } from '../operations/in-flight.ts'
import type { Reading } from '../operations/reading.ts'
import type { Issued, TicketTerms } from '../tickets/owner/issue.ts'
import { linkTimes } from './limits.ts'
import { gatewayBase, infoOf } from './link-info.ts'
import { hashed, keyOf, type Link, LinkTable, newSecret, requireTerms } from './link-table.ts'
import { PasswordGate } from './password-gate.ts'
import type { Base, LinkReachability } from './reachability.ts'
import { inboxLimits, Receiving, type ReceivingDeps, type SentFile } from './receiving.ts'
import { SourceLookup } from './source.ts'
import { webBase } from './web.ts'

export interface LinksDeps extends ReceivingDeps {
  log: Log
  store: Pick<Store, 'table' | 'pins'>
  reading: Pick<Reading, 'run'>
  operations: Operations
  needOnline: () => Online
  tickets: {
    issue(terms: TicketTerms, options: Abortable): Promise<Issued>
    /** Ends a running `send`. False if none has this secret. */
    revoke(secret: string): boolean
  }
  /** Determines the base URL of links, and who can reach it. */
  opening: LinkReachability
  /** While the peer is online, provides the open folders, the labels of pins and the proof of elapsed time. */
  peer: {
    readonly online:
      | { components: { pins: Pick<Pins, 'status' | 'passed'> }; folders?: Pick<AllFolders, 'all'> | undefined }
      | undefined
  }
  clock: Clock
  random: Random
}

type LinkOptions = NonNullable<Parameters<PeerLinks['create']>[1]>

/** What a link's REF resolves to now. */
interface FetchedContent {
  shown: CID
  isFolder: boolean
  /** The REF names a pin. */
  isPinned: boolean
  /** The content is in a private folder. */
  isPrivate: boolean
}

export class Links extends WakeableWorker implements PeerLinks {
  readonly name = 'links'
  readonly passwords: PasswordGate
  readonly #deps: LinksDeps
  readonly #table: LinkTable
  readonly #receiving: Receiving
  /** The abort controllers of the requests in progress, by the link's secret. */
  readonly #requestsBySecret = new Map<string, Set<AbortController>>()
  /** Recently resolved CIDs of links that follow a name or folder, by secret. */
  readonly #recentLookups = new Lru<string, { cid: CID; untilMs: number; wasOpen: boolean }>(limits.linksMax)
  /** The secrets of links that are being removed, and may still be in the table. */
  readonly #secretsBeingRemoved = new Set<string>()

  constructor(deps: LinksDeps) {
    super()
    this.#deps = deps
    this.passwords = new PasswordGate(deps)
    this.#table = new LinkTable(deps.store.table('links'))
    this.#receiving = new Receiving(deps, { find: (secret) => this.find(secret), put: (link) => this.#table.put(link) })
  }

  create: PeerLinks['create'] = (ref, options = {}) =>
    this.#deps.operations.run(options, async (signal) => {
      const { opening } = this.#deps
      const draft = await this.#draft(ref, options)

      // Find the start of the link's URL first. That throws if nobody could open the link. A `web` link is reached
      // through a hub, and any other through this machine's gateway, which a link with a ticket can do without.
      const hubBase = options.web ? await webBase(this.#deps, { signal }) : undefined
      const usesGateway = !hubBase && (!options.ticket || opening.hasGateway)
      const base = usesGateway ? await opening.base({ signal }) : hubBase

      try {
        const web = hubBase && { url: hubBase.url, opens: hubBase.opens }
        const link = await this.#store({ ...draft, web }, { ...options, signal })
        const info = options.ticket ? await this.#addTicket(link, base, { signal }) : infoOf(link, base)
        this.wake()
        return info
      } catch (error) {
        await this.#end(draft)
        throw error
      }
    })

  /** Checks the options, and returns a link that has no content yet. */
  async #draft(
    ref: string,
    { password, name, asItIsNow = false, upload, maxSize, ...options }: LinkOptions,
  ): Promise<Link> {
    const { clock, random } = this.#deps
    const madeMs = Math.floor(clock.nowMs())
    const defaultExpiresMs = upload ? madeMs + inboxLimits.defaultMs : undefined
    const { expiresMs = defaultExpiresMs } = options

    const isFixedUpload = upload && asItIsNow
    const isLimitedDownload = !upload && maxSize !== undefined
    if (isFixedUpload || isLimitedDownload)
      throw new NodeError(
        'REQUEST_INVALID',
        'only an upload link has a size limit, and only a download link can be fixed to the current content',
      )
    requireTerms({ expiresMs, password }, madeMs)
    if ([ref, name ?? ''].some((text) => text.length > limits.refCharactersMax))
      throw new NodeError('REQUEST_INVALID', `a REF or a name can have at most ${limits.refCharactersMax} characters`)
    if (this.#active().length >= limits.linksMax)
      throw new NodeError(
        'REQUEST_INVALID',
        `there are ${limits.linksMax} links already; remove some with '${commands.linkRm()}'`,
      )

    return {
      secret: newSecret(random),
      ref,
      name: name ?? defaultNameOf(ref),
      isFolder: true,
      shown: undefined,
      follows: !upload && !asItIsNow && !parseCidRef(ref),
      madeMs,
      expiresMs,
      inbox: undefined,
      source: undefined,
      wasGone: undefined,
      web: undefined,
      ticket: undefined,
      password: password === undefined ? undefined : await hashed(password, random),
    }
  }

  /** Stores a new link with its content, or with the directory that receives its uploads. */
  async #store(
    link: Link,
    { upload, maxSize, signal, onProgress }: LinkOptions & { signal: AbortSignal },
  ): Promise<Link> {
    if (upload) {
      const inbox = await this.#receiving.inboxAt(link.ref, maxSize ?? inboxLimits.defaultBytes, signal)
      const made = { ...link, inbox }
      await this.#table.put(made)
      return made
    }

    return await this.#fetch(link, { signal, onProgress }, async ({ isPinned, isPrivate, ...content }) => {
      // Skip the label for private content: looking it up would reveal the CID to other members.
      let { name } = link
      if (!name && !isPrivate) name = await this.#labelOf(content.shown, { signal })

      return { ...link, ...content, name, follows: link.follows && !isPinned }
    })
  }

  async #addTicket(
    { secret, follows, shown, expiresMs }: Link,
    base: Base | undefined,
    options: Abortable,
  ): Promise<LinkInfo> {
    const issued = await this.#deps.tickets.issue({ secret, root: follows ? undefined : shown, expiresMs }, options)

    const stored = this.find(secret)
    if (!stored) throw new NodeError('LINK_ENDED', 'the link ended while it was being made')
    const link = { ...stored, ticket: { text: issued.ticket, opens: issued.opens, note: issued.note } }
    await this.#table.put(link)

    return infoOf(link, base)
  }

  list: PeerLinks['list'] = (options = {}) => {
    // A generator function has its own `this`, so take what it needs from this object beforehand.
    const { operations, opening } = this.#deps
    const activeLinks = () => this.#active()
    const receiving = this.#receiving
    const isTargetGone = this.#isTargetGone.bind(this)
    const needsLookup = (link: Link): boolean => this.#needsFolderLookup(link)

    return operations.stream(options, async function* (signal) {
      const all = activeLinks()
      if (all.length === 0) return

      const base = await gatewayBase(opening, all, { signal })
      const existingFolderIds = all.some(needsLookup) ? await receiving.folderIds(signal) : undefined

      for (const link of all) {
        const { upload, ...info } = infoOf(link, link.web ?? base)
        const isClosed = hasLostInbox(link, existingFolderIds)
        const gone = await isTargetGone(link, existingFolderIds, { signal })

        yield {
          ...info,
          ...(gone && { gone }),
          ...(upload && { upload: isClosed ? { ...upload, closed: true } : upload }),
        }
      }
    })
  }

  /** Whether listing this link requires asking which folders still exist. */
  #needsFolderLookup(link: Link): boolean {
    if (link.inbox !== undefined || link.wasGone === true) return true

    const followsFolder = link.follows && Boolean(link.source?.folderIds)
    return followsFolder && !this.#isFolderOpen(link)
  }

  remove: PeerLinks['remove'] = (link, options = {}) =>
    this.#deps.operations.run(options, async (signal) => {
      const { tickets, opening } = this.#deps
      const ticket = hasTicket(link) ? decodeGuestTicket(link) : undefined
      if (ticket && tickets.revoke(ticket.secret)) return { urls: [encodeGuestTicket(ticket)] }

      // `link` is a ticket, a URL that has the secret as one of its segments, or the REF of one or more links.
      const secrets = ticket ? [ticket.secret] : link.split(/[/?#]/)
      const found = this.#table.all().filter(({ secret, ref }) => link === ref || secrets.includes(secret))
      if (found.length === 0)
        throw new NodeError('REF_NOT_FOUND', `there is no link '${link}'; '${commands.linkLs()}' shows all`)

      const base = await gatewayBase(opening, found, { signal })
      for (const ending of found) await this.#end(ending)

      return { urls: found.map((ended) => infoOf(ended, ended.web ?? base).url) }
    })

  /** The gateway's response to a reachability probe. */
  answer(question: string): string {
    return this.#deps.opening.answer(question)
  }

  /** The link with this secret, unless it has ended. */
  find(secret: string): Link | undefined {
    const link = this.#table.get(secret)
    const isActive = link && !this.#secretsBeingRemoved.has(secret) && !this.#hasEnded(link)
    return isActive ? link : undefined
  }

  /**
   * Runs `work` for a visitor of a link, with a signal that also aborts when the link expires, or when the link or its
   * folder is removed.
   */
  async whileOpen<T>(link: Link, { signal }: Abortable, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { clock } = this.#deps
    const { secret, expiresMs } = link
    const { controller, detach } = linkedController(signal)
    const end = () => controller.abort(new NodeError('LINK_ENDED', 'this link has ended'))
    const cancel = expiresMs === undefined ? () => {} : clock.timer(expiresMs - clock.nowMs(), end)

    const requests = this.#requestsBySecret.get(secret) ?? new Set()
    this.#requestsBySecret.set(secret, requests.add(controller))
    const stopWatching = this.#watchFolder(link, end, controller)

    try {
      return await work(controller.signal)
    } finally {
      cancel()
      stopWatching()
      detach()
      requests.delete(controller)
      if (requests.size === 0) this.#requestsBySecret.delete(secret)
    }
  }

  /** Calls `onGone` if the folder that a link follows is removed. Returns a function that stops watching. */
  #watchFolder({ secret, follows }: Link, onGone: () => void, { signal }: Abortable): () => void {
    if (!follows) return () => {}

    const { clock } = this.#deps
    const check = (): void => {
      cancel = clock.timer(linkTimes.freshMs, check)

      // Read the link again, because its folder may have been renamed.
      const link = this.find(secret)
      if (!link?.source?.folderIds || this.#isFolderOpen(link)) return

      this.shownBy(link, { signal }).catch((error: unknown) => {
        if (codeOf(error) === 'REF_NOT_FOUND') onGone()
      })
    }

    let cancel = clock.timer(linkTimes.freshMs, check)
    return () => cancel()
  }

  /** Puts a file into the directory of an upload link; see Receiving. */
  receive(link: Link, file: SentFile, options: Abortable): Promise<number> {
    return this.#deps.operations.run(options, (signal) =>
      this.whileOpen(link, { signal }, (signal) => this.#receiving.receive(link.secret, file, signal)),
    )
  }

  /** The link's current CID, or the last known one if resolving fails. Throws if the target no longer exists. */
  async shownBy(link: Link, options: Abortable): Promise<CID> {
    if (!link.follows) return link.shown!

    const { reading, clock } = this.#deps
    const nowMs = clock.monotonicMs()
    const cached = this.#recentLookups.get(link.secret)
    // A folder that has closed since the last lookup may have been removed.
    const isFresh = cached && cached.untilMs > nowMs && (!cached.wasOpen || this.#isFolderOpen(link))
    if (isFresh) return cached.cid

    const { restrict } = this.#lookupFor(link)
    const cid = await reading
      .run(link.ref, 'link', { ...options, restrict }, async (content, resolved, signal) => {
        return (await resolvePath(content, resolved, { signal })).cid
      })
      .catch((error: unknown) => this.#lastShownOrThrow(link, error, options))

    this.#recentLookups.set(link.secret, { cid, untilMs: nowMs + linkTimes.freshMs, wasOpen: this.#isFolderOpen(link) })
    return cid
  }

  /** After a failed lookup, a link keeps showing its last content, unless its target is known to be gone. */
  async #lastShownOrThrow(link: Link, error: unknown, { signal }: Abortable): Promise<CID> {
    signal?.throwIfAborted()

    if (isGone(error)) {
      await this.#storeFindings(link, { wasGone: true })
      throw error
    }
    if (link.wasGone) throw error

    return link.shown!
  }

  #isFolderOpen({ source }: Link): boolean {
    const folderIds = source?.folderIds
    if (!folderIds) return false

    const open = this.#deps.peer.online?.folders?.all() ?? []
    return open.some(({ ids, access }) => access !== 'none' && ids.some((id) => folderIds.includes(id)))
  }

  /**
   * True if visitors are told that the target does not exist. A link is looked up only if it was gone before, or its
   * folder is not among `existingFolderIds`. Without that set, the last lookup decides.
   */
  async #isTargetGone(
    link: Link,
    existingFolderIds: ReadonlySet<string> | undefined,
    options: Abortable,
  ): Promise<boolean> {
    if (!existingFolderIds) return link.wasGone === true

    const lacksFolder = link.source?.folderIds?.every((id) => !existingFolderIds.has(id))
    if (!lacksFolder && !link.wasGone) return false

    return await this.shownBy(link, options).then(() => false, isGone)
  }

  status(): string {
    return `${this.#table.all().length} links`
  }

  /** Deletes expired links, and fetches the current content of links that follow a name or folder. */
  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock } = this.#deps

    for (const { secret } of this.#table.all()) {
      // Read the link again, because it may have been removed since this step began.
      const link = this.#table.get(secret)
      if (!link) continue

      if (this.#hasEnded(link, this.#provenNowMs(link))) await this.#end(link, { kind: 'expired' })
      else if (link.follows && !this.#hasEnded(link)) await this.#updateContent(link, signal)
    }

    const expiryTimes = this.#active().flatMap(({ expiresMs }) => expiresMs ?? [])
    const nextMs = Math.min(...expiryTimes.map((endMs) => endMs - clock.nowMs()), linkTimes.followEveryMs)
    return { next: 'later', delayMs: Math.max(nextMs, 0) }
  }

  /**
   * A time that has certainly passed, even if the clock has jumped forward. Expiry by the local clock only disables a
   * link. Its content may be stored nowhere else, so the link is deleted only once it has expired by this time too.
   */
  #provenNowMs({ madeMs, expiresMs = madeMs }: Link): number {
    // While the peer is offline, no time is proven.
    const provenTime = this.#deps.peer.online?.components.pins.passed
    if (!provenTime) return -Infinity

    // Whatever was made before the cutoff is at least `lifetimeMs` old by now.
    const lifetimeMs = expiresMs - madeMs
    const cutoffMs = provenTime.expiredBeforeMs(lifetimeMs)
    return cutoffMs + lifetimeMs
  }

  /** Updates a link's content. If that fails, as when other machines are offline, the link keeps its old content. */
  async #updateContent(link: Link, signal: AbortSignal): Promise<void> {
    // A new link may get its ticket meanwhile.
    const following = this.#fetch(link, { signal }, async ({ shown, isFolder }) => ({
      ...link,
      ticket: this.find(link.secret)?.ticket,
      shown,
      isFolder,
    }))
    const noteIfGone = async (error: unknown): Promise<void> => {
      if (!isGone(error)) throw error
      await this.#storeFindings(link, { wasGone: true })
    }

    await following.catch(noteIfGone).catch(loggedUnlessAborted(this.#deps.log, 'update the content of a link', signal))
  }

  /**
   * Fetches the current content of a new or existing link. `linkFor` builds the link that shows this content. That link
   * and the root that protects the content are then stored together.
   */
  #fetch(before: Link, options: LongOptions, linkFor: (found: FetchedContent) => Promise<Link>): Promise<Link> {
    const { reading, store } = this.#deps
    const { secret, ref, shown } = before
    const isNew = !shown

    // An existing link may resolve only to the folder or name that it was made for. A new one takes what is found.
    const stored = isNew ? undefined : this.#table.get(secret)
    const lookup = this.#lookupFor(stored)

    return reading.run(ref, 'link', { ...options, restrict: lookup.restrict }, async (content, resolved, signal) => {
      // `doubt` is set if members that did not answer may have that folder or name.
      if (!isNew && resolved.doubt) throw resolved.doubt
      await this.#storeFindings(before, { source: lookup.found })

      const { cid, type } = await resolvePath(content, resolved, { signal })
      if (type !== 'file' && type !== 'directory')
        throw new NodeError(
          'REQUEST_INVALID',
          `'${ref}' is neither a file nor a directory, so it cannot be shared with a link`,
        )

      // A private folder has a store of its own.
      const { pins } = resolved.space?.store ?? store
      const isAlreadyKept = cid.equals(shown) && cid.equals(pins.kept(rootNameOf(before)))
      if (!isAlreadyKept) await content.fetchDag(cid, { signal })

      const isPinned = resolved.isPinned === true
      const isPrivate = resolved.space !== undefined
      const link = await linkFor({ shown: cid, isFolder: type === 'directory', isPinned, isPrivate })

      // Store new content, except that a link that was removed meanwhile must not come back.
      if (!isAlreadyKept && (isNew || this.find(secret))) {
        const rows = this.#table.storing({ ...link, source: lookup.found, wasGone: undefined })
        await pins.keep(rootNameOf(link), cid, { rows })
      }

      // The target exists, even if an earlier lookup found it gone and its content is the same as before.
      await this.#storeFindings(before, { wasGone: undefined })

      return link
    })
  }

  /** Restricts a lookup of the link's REF to the folder or name that the link was made for. */
  restrictionOf(link: Link): SourceLookup['restrict'] {
    return this.#lookupFor(link).restrict
  }

  #lookupFor(link: Link | undefined): SourceLookup {
    const { needFolders, store } = this.#deps

    return new SourceLookup(needFolders, link && { ...link, kept: store.pins.kept(rootNameOf(link)) })
  }

  /** Stores what a lookup has found out, if that is new. */
  async #storeFindings(
    { secret, ref }: Pick<Link, 'secret' | 'ref'>,
    found: Partial<Pick<Link, 'source' | 'wasGone'>>,
  ): Promise<void> {
    const link = this.find(secret)
    if (link?.ref !== ref) return

    const next = { ...link, ...found }
    const isNew = next.wasGone !== link.wasGone || JSON.stringify(next.source) !== JSON.stringify(link.source)
    if (isNew) await this.#table.put(next)
  }

  /** The label of the pin with this CID; empty if there is none. */
  async #labelOf(cid: CID, options: Abortable): Promise<string> {
    // A link works without a label.
    const status = await this.#deps.peer.online?.components.pins.status(cid, options).catch(() => undefined)
    return status?.label ?? ''
  }

  async #end(link: Pick<Link, 'secret'>, reason: Reason = { kind: 'withdrawn' }): Promise<void> {
    this.#secretsBeingRemoved.add(link.secret)
    try {
      await this.#deps.store.pins.release([rootNameOf(link)], reason, this.#table.removal(link))
    } finally {
      this.#secretsBeingRemoved.delete(link.secret)
    }

    const ended = new NodeError('LINK_ENDED', 'this link has ended')
    for (const controller of this.#requestsBySecret.get(link.secret) ?? []) controller.abort(ended)
  }

  #active(): Link[] {
    return this.#table.all().filter((link) => !this.#hasEnded(link))
  }

  /** True if the link has expired, or if a release before 0.4.0 never finished creating it. */
  #hasEnded({ expiresMs, shown, inbox }: Link, nowMs = this.#deps.clock.nowMs()): boolean {
    const isUnfinished = (shown ?? inbox) === undefined
    return isUnfinished || (expiresMs !== undefined && expiresMs <= nowMs)
  }
}

/** The name of the store root that protects a link's content from garbage collection. */
function rootNameOf({ secret }: Pick<Link, 'secret'>): string {
  return `link/${keyOf(secret)}`
}

/** True for an upload link whose folder is known not to exist any more. */
function hasLostInbox({ inbox }: Link, existingFolderIds: ReadonlySet<string> | undefined): boolean {
  if (!inbox || !existingFolderIds) return false
  return !existingFolderIds.has(inbox.folderId)
}

/** True if the lookup established that the target does not exist, as opposed to failing. */
function isGone(error: unknown): boolean {
  return ['REF_NOT_FOUND', 'PATH_NOT_FOUND'].includes(codeOf(error) ?? '')
}

function defaultNameOf(ref: string): string {
  const isBareCid = parseCidRef(ref)?.path.length === 0
  return isBareCid ? '' : lastName(ref)
}

/** Parses a REF that contains a CID. Undefined for a REF that needs a lookup, such as a name. */
function parseCidRef(ref: string): Ref | undefined {
  try {
    return parseRef(normalizeRef(ref))
  } catch (error) {
    if (codeOf(error) === 'REF_INVALID') return undefined
    throw error
  }
}

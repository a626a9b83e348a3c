// Links are URLs that show a file or directory to people without potluck. Each belongs to the machine that created it,
// whose gateway serves it. That machine keeps the content until the link ends, independently of pins. A link that
// follows a name or folder is resolved and fetched periodically, so that it stays current and works while other
// machines are offline.
// A link's REF is the text that says what it shows, and `shown` is the CID that this last resolved to. An upload link
// has an `inbox` instead. A *ticket* lets another person's potluck open the link.

import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { Contents } from '../../../api/contents.ts'
import type { LinkInfo } from '../../../api/links.ts'
import type { PeerLinks } from '../../../api/operations.ts'
import type { Abortable } from '../../../base/abort.ts'
import { loggedUnlessAborted } from '../../../base/failures.ts'
import type { Setback } from '../../../base/setbacks.ts'
import { advise } from '../../../base/suggestions.ts'
import { type StepResult, WakeableWorker } from '../../../base/worker.ts'
import { parseCid } from '../../../core/cid.ts'
import { hasTicket } from '../../../core/input/pasted-message.ts'
import type { Reason } from '../../../core/roots.ts'
import { decodeGuestTicket } from '../../../network/p2p/door/ticket.ts'
import type { Resolved } from '../../ground/reading/reading.ts'
import { NodeError } from '../../home/errors.ts'
import { refPrefix } from '../gate/argument.ts'
import type { Admitted } from '../gate/gate.ts'
import type { Issued } from '../tickets/owner/issue.ts'
import { linkKinds } from './kinds.ts'
import { linkTimes } from './limits.ts'
import { LinkContent } from './link-content.ts'
import { draftLink, type LinkOptions } from './link-draft.ts'
import { gatewayBase, infoOf } from './link-info.ts'
import { type Link, LinkTable } from './link-table.ts'
import { LinkTargets, rootNameOf } from './link-targets.ts'
import { LinkVisits } from './link-visits.ts'
import type { LinksDeps } from './links-deps.ts'
import { PasswordGate } from './password-gate.ts'
import type { Base } from './reachability.ts'
import { inboxLimits, Receiving, type SentFile } from './receiving.ts'
import { SentBefore } from './sent-before.ts'
import type { SourceLookup } from './source.ts'
import { TicketFilter } from './ticket-filter.ts'
import { webBase } from './web.ts'

export class Links extends WakeableWorker implements PeerLinks {
  readonly name = 'links'
  readonly passwords: PasswordGate
  readonly #deps: LinksDeps
  readonly #table: LinkTable
  readonly #sentBefore: SentBefore
  readonly #ticketFilter: TicketFilter
  readonly #receiving: Receiving
  readonly #targets: LinkTargets
  readonly #content: LinkContent
  readonly #visits: LinkVisits
  /** The secrets of links that are being removed, and may still be in the table. */
  readonly #secretsBeingRemoved = new Set<string>()

  constructor(deps: LinksDeps) {
    super()
    this.#deps = deps
    this.passwords = new PasswordGate(deps)
    this.#table = new LinkTable(deps.store.table('links'))
    this.#sentBefore = new SentBefore(deps.store.table('link-uploads'))
    this.#ticketFilter = new TicketFilter(deps.store.table('link-hidden'))
    this.#receiving = new Receiving(deps, {
      sentBefore: this.#sentBefore,
      find: (secret) => this.find(secret),
      put: (link) => this.#table.put(link),
    })

    const stored = { table: this.#table, ticketFilter: this.#ticketFilter, find: (secret: string) => this.find(secret) }
    this.#targets = new LinkTargets(deps, stored)
    this.#content = new LinkContent(deps, stored, this.#targets)
    this.#visits = new LinkVisits(deps, stored, this.#targets)
  }

  create: PeerLinks['create'] = (given, options = {}) =>
    this.#deps.operations.run(options, async (signal) => {
      const { opening: reachability, gate, clock, random } = this.#deps
      const { cwd, hidden, version, onProgress } = options

      const terms = { cwd, hidden, version, snapshot: snapshotFor(options), signal, onProgress }
      using argument = await gate.admit(given, terms)
      // A snapshot is in the store now, and stays there even if no link is made of it.
      const isSnapshot = argument.omissions !== undefined
      if (isSnapshot) await this.#deps.servedContent.withhold(parseCid(argument.ref)!)

      const draftDeps = { clock, random, activeLinkCount: () => this.#active().length }
      const draft = await draftLink(draftDeps, argument.ref, { ...options, name: options.name ?? argument.name })

      // Find the start of the link's URL first, because that throws if nobody could open the link. A `web` link is
      // served through a hub. Any other needs this machine's gateway, unless a ticket gives access to it.
      const hubBase = options.web ? await webBase(this.#deps, { signal }) : undefined
      const usesGateway = !hubBase && (!options.ticket || reachability.hasGateway)
      const base = usesGateway ? await reachability.base({ signal }) : hubBase

      try {
        const web = hubBase && { url: hubBase.url, opens: hubBase.opens }
        const { link, contents } = await this.#store({ ...draft, web }, argument, { ...options, signal })
        const info = options.ticket ? await this.#addTicket(link, base, { signal }) : infoOf(link, base)
        // A step updates every link, so it comes early only for an expiry.
        if ((link.expiresMs ?? Infinity) - link.madeMs <= linkTimes.followEveryMs) this.wake()
        return { ...info, ...(contents && { contents }) }
      } catch (error) {
        await this.#end(draft)
        throw error
      }
    })

  /** Stores a new link with its content, or with the directory that receives its uploads. */
  async #store(
    draft: Link,
    argument: Admitted,
    { upload, ticket, maxSize, linked, signal, onProgress }: LinkOptions & { signal: AbortSignal },
  ): Promise<{ link: Link; contents?: Contents | undefined }> {
    if (upload) {
      const maxBytes = maxSize ?? inboxLimits.defaultBytes
      const link = { ...draft, ...(await this.#receiving.inboxAt(argument, maxBytes, signal)) }
      await this.#table.put(link)
      return { link }
    }

    let contents: Contents | undefined
    const link = await this.#content.fetch(draft, argument, { linked, signal, onProgress }, async (found) => {
      const { shown, isFolder, isPinned, isPrivate } = found
      contents = await found.describe({ withholdsHidden: !draft.hidden && !ticket })

      // Skip the label for private content: looking it up would reveal the CID to other members.
      let { name } = draft
      if (!name && !isPrivate) name = await this.#labelOf(shown, { signal })

      return { ...draft, shown, isFolder, name, follows: draft.follows && !isPinned }
    })
    return { link, contents }
  }

  async #addTicket(
    { secret, follows, shown, expiresMs }: Link,
    base: Base | undefined,
    options: Abortable,
  ): Promise<LinkInfo> {
    const issued = await this.#deps.tickets.issue({ secret, root: follows ? undefined : shown, expiresMs }, options)

    const stored = this.find(secret)
    if (!stored) throw new NodeError('LINK_ENDED', 'the link ended while it was being made')
    const link = withTicket(stored, issued)
    await this.#table.put(link)

    return infoOf(link, base)
  }

  kinds: PeerLinks['kinds'] = (options = {}) =>
    this.#deps.operations.run(options, (signal) => linkKinds(this.#deps, { signal }))

  list: PeerLinks['list'] = (options = {}) => this.#deps.operations.stream(options, (signal) => this.#list(signal))

  async *#list(signal: AbortSignal): AsyncGenerator<LinkInfo> {
    yield* this.#deps.tickets.sends().values()

    const all = this.#active()
    if (all.length === 0) return

    const base = await gatewayBase(this.#deps.opening, all, { signal })
    const needsFolderIds = all.some((link) => this.#targets.needsFolderLookup(link))
    const existingFolderIds = needsFolderIds ? await this.#receiving.folderIds(signal) : undefined
    const renew = all.some(({ ticket }) => ticket) ? await this.#deps.tickets.renewer({ signal }) : undefined

    for (const link of all) {
      const gone = await this.#targets.isTargetGone(link, existingFolderIds, { signal })
      const isClosed = hasLostInbox(link, existingFolderIds) || !(await this.#followInbox(link, signal))

      // Read the link again, because those lookups follow renames.
      const stored = this.find(link.secret) ?? link
      const renewed = stored.ticket && renew?.(stored.ticket.text)
      const { upload, ...info } = infoOf(renewed ? withTicket(stored, renewed) : stored, link.web ?? base, base)

      yield {
        ...info,
        ...(gone && { gone }),
        ...(upload && { upload: isClosed ? { ...upload, closed: true } : upload }),
      }
    }
  }

  remove: PeerLinks['remove'] = (given, options = {}) =>
    this.#deps.operations.run(options, async (signal) => {
      const { tickets, opening } = this.#deps
      const link = given.startsWith(refPrefix) ? given.slice(refPrefix.length) : given
      const ticket = hasTicket(link) ? decodeGuestTicket(link) : undefined

      // `link` is a ticket, a URL that has the secret as one of its segments, or the REF of one or more links.
      const secrets = ticket ? [ticket.secret] : link.split(/[/?#]/)
      const isMeant = ({ secret, ref }: Pick<Link, 'secret' | 'ref'>) => link === ref || secrets.includes(secret)

      const sends = [...tickets.sends()].filter(([secret, { ref }]) => isMeant({ secret, ref }))
      for (const [secret] of sends) tickets.revoke(secret)
      const sendUrls = sends.map(([, { url }]) => url)

      // A REF means the items that have that path now, and also the links that were last seen there.
      const meant = new Map(this.#table.all().flatMap((stored) => (isMeant(stored) ? [[stored.secret, stored]] : [])))
      const isBySecret = secrets.some((secret) => meant.has(secret) || sends.some(([sent]) => sent === secret))
      for (const found of meant.values()) await this.#end(found)
      if (!isBySecret) await this.#endRenamedTo(link, meant, signal)

      const ended = [...meant.values()]
      if (ended.length + sends.length === 0)
        throw new NodeError('REF_NOT_FOUND', advise`there is no link '${link}'; '${commands.linkLs()}' shows all`)

      const base = ended.length > 0 ? await gatewayBase(opening, ended, { signal }) : undefined
      return { urls: [...sendUrls, ...ended.map((stored) => infoOf(stored, stored.web ?? base).url)] }
    })

  /** Ends the links whose items have been renamed to `ref` since their last lookup, and adds them to `ended`. */
  async #endRenamedTo(ref: string, ended: Map<string, Link>, signal: AbortSignal): Promise<void> {
    for (const link of this.#active()) {
      const folder = link.inbox?.folder ?? link.source?.name
      if (folder === undefined || !ref.startsWith(`${folder}/`)) continue

      // Both lookups store the present path.
      await this.#targets.isTargetGone(link, undefined, { signal })
      await this.#followInbox(link, signal)
      if (this.find(link.secret)?.ref !== ref) continue

      ended.set(link.secret, link)
      await this.#end(link)
    }
  }

  /** Stores the present directory of an upload link. False only if the link is known to have lost it. */
  async #followInbox({ secret, inbox }: Link, signal: AbortSignal): Promise<boolean> {
    if (!inbox) return true

    const onFailure = loggedUnlessAborted(this.#deps.log, 'find the directory of an upload link', signal)
    return (await this.#receiving.follow(secret, signal).catch(onFailure)) !== false
  }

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
  whileOpen<T>(link: Link, options: Abortable, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#visits.run(link, options, work)
  }

  /** Puts a file into the directory of an upload link; see Receiving. */
  receive(link: Link, file: SentFile, options: Abortable): Promise<number> {
    return this.#deps.operations.run(options, (signal) =>
      this.whileOpen(link, { signal }, (signal) => this.#receiving.receive(link.secret, file, signal)),
    )
  }

  /** True only if an upload link is known to have lost its folder or directory. */
  isClosed({ secret }: Link, options: Abortable): Promise<boolean> {
    return this.#deps.operations.run(options, async (signal) => {
      const onFailure = loggedUnlessAborted(this.#deps.log, 'find the directory of an upload link', signal)
      return (await this.#receiving.isClosed(secret, signal).catch(onFailure)) === true
    })
  }

  /** The link's current CID, or the last known one if resolving fails. Throws if the target no longer exists. */
  shownBy(link: Link, options: Abortable): Promise<CID> {
    return this.#targets.shownBy(link, options)
  }

  /** Where to read a root that `shownBy` has given. */
  placeOf(link: Link, root: CID): Resolved {
    // Read the link again, because its folder may have been made private.
    return this.#targets.placeOf(this.find(link.secret) ?? link, root)
  }

  /** Whether a ticket's guest must learn nothing of a path, because it is hidden and was written later. */
  withholds({ secret, follows, ticketHidden }: Link, names: readonly string[]): boolean {
    return follows && ticketHidden !== undefined && this.#ticketFilter.withholds(secret, names)
  }

  status(): string {
    return `${this.#table.all().length} links`
  }

  setbacks(): Setback[] {
    return this.#content.setbacks()
  }

  /** Deletes expired links, and fetches the current content of links that follow a name or folder. */
  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock } = this.#deps

    // First and all at once, because a hidden file that is written while a ticket waits for its turn would count.
    const unnoted = this.#active().filter(({ follows, ticketHidden }) => follows && ticketHidden === 'next')
    await Promise.all(unnoted.map((link) => this.#targets.noteHiddenFiles(link, { signal })))

    for (const { secret } of this.#table.all()) {
      // Read the link again, because it may have been removed since this step began.
      const link = this.#table.get(secret)
      if (!link) continue

      // Expiry by the local clock only disables a link. Its content may be stored nowhere else and the clock may have
      // jumped forward, so the link is deleted only once its lifetime has certainly passed.
      const hasCertainlyEnded = this.#hasEnded(link, this.#provenNowMs(link))
      if (hasCertainlyEnded) await this.#end(link, { kind: 'expired' })
      else if (link.follows && !this.#hasEnded(link)) await this.#content.update(link, signal)
      else await this.#followInbox(link, signal)
    }

    const expiryTimes = this.#active().flatMap(({ expiresMs }) => expiresMs ?? [])
    const nextMs = Math.min(...expiryTimes.map((endMs) => endMs - clock.nowMs()), linkTimes.followEveryMs)
    return { next: 'later', delayMs: Math.max(nextMs, 0) }
  }

  /** A time that has certainly been reached, even if the clock has jumped forward during the life of the link. */
  #provenNowMs({ madeMs, expiresMs = madeMs }: Link): number {
    // While the peer is offline, no time is proven.
    const provenTime = this.#deps.peer.online?.components.pins.passed
    if (!provenTime) return -Infinity

    // Whatever was made before the cutoff is at least `lifetimeMs` old by now.
    const lifetimeMs = expiresMs - madeMs
    const cutoffMs = provenTime.expiredBeforeMs(lifetimeMs)
    return cutoffMs + lifetimeMs
  }

  /** Restricts a lookup of the link's REF to the folder or name that the link was made for. */
  restrictionOf(link: Link): SourceLookup['restrict'] {
    return this.#targets.lookupFor(link).restrict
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
      const removals = [
        this.#table.removal(link),
        this.#sentBefore.removal(link.secret),
        this.#ticketFilter.removal(link.secret),
      ]
      await this.#deps.store.pins.release([rootNameOf(link)], reason, () => {
        for (const remove of removals) remove()
      })
    } finally {
      this.#secretsBeingRemoved.delete(link.secret)
    }

    this.#visits.abortAll(link.secret)
    // Its setback is withdrawn after the next step.
    if (this.#content.hasFailed(link)) this.wake()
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

function withTicket(link: Link, { ticket, opens, note }: Issued): Link {
  return { ...link, ticket: { text: ticket, opens, note } }
}

/** A ticket for a local path gives what `send` would. */
function snapshotFor({ upload, ticket }: LinkOptions): 'never' | 'as send' | 'as add' {
  if (upload) return 'never'
  return ticket ? 'as send' : 'as add'
}

/** True for an upload link whose folder is known not to exist any more. */
function hasLostInbox({ inbox }: Link, existingFolderIds: ReadonlySet<string> | undefined): boolean {
  if (!inbox || !existingFolderIds) return false
  return !existingFolderIds.has(inbox.folderId)
}

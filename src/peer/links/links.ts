// Links: URLs that show a file or a folder to people without potluck. Each belongs to the machine that made it, whose gateway
// serves it. What a link shows is kept here until it ends, whatever happens to pins. One of a name or a folder follows it: what that
// holds is looked up again and again, and brought here, so that the link works while the others are away.

import { base32 } from 'multiformats/bases/base32'
import type { CID } from 'multiformats/cid'
import type { LinkInfo } from '../../api/links.ts'
import type { LongOptions } from '../../api/operation.ts'
import type { PeerLinks } from '../../api/operations.ts'
import { type Abortable, linkedController } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { Lru } from '../../base/lru.ts'
import type { Random } from '../../base/random.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { normalizeRef } from '../../core/input/pasted-ref.ts'
import { limits } from '../../core/limits.ts'
import { lastName, parseRef, type Ref } from '../../core/ref.ts'
import type { Reason } from '../../core/roots.ts'
import { times } from '../../core/times.ts'
import { lastDateMs } from '../../core/units.ts'
import { resolvePath } from '../../content/files/read/resolve.ts'
import { NodeError } from '../home/errors.ts'
import type { Pins } from '../../content/pins/pins.ts'
import { folderIdOf } from '../../network/rights/statement.ts'
import type { Store } from '../../content/store/open.ts'
import type { Operations } from '../operations/in-flight.ts'
import type { Reading, Resolved } from '../operations/reading.ts'
import { hashed, KeptLinks, keyOf, type Link } from './link-table.ts'
import type { Base, Opening } from './reachability.ts'
import { inboxLimits, Receiving, type ReceivingDeps, type SentFile } from './receiving.ts'

export interface LinksDeps extends ReceivingDeps {
  store: Pick<Store, 'table' | 'pins'>
  reading: Pick<Reading, 'run'>
  operations: Operations
  /** Who can open the links of this machine. */
  opening: Opening
  /** Knows what people call their pins, while it is online. */
  peer: { readonly online: { components: { pins: Pick<Pins, 'status' | 'passed'> } } | undefined }
  clock: Clock
  random: Random
}

/** 128 bits, as letters and digits that no program cuts off a URL. */
const secretBytes = 16

export class Links extends WakeableWorker implements PeerLinks {
  readonly name = 'links'
  readonly #deps: LinksDeps
  readonly #kept: KeptLinks
  readonly #receiving: Receiving
  /** For each link that somebody looks at, what ends that. */
  readonly #open = new Map<string, Set<AbortController>>()
  /** What names and folders held a moment ago. */
  readonly #fresh = new Lru<string, { cid: CID; untilMs: number }>(limits.linksMax)
  /** Secrets of links that are being ended: the disk may still have them. */
  readonly #ending = new Set<string>()

  constructor(deps: LinksDeps) {
    super()
    this.#deps = deps
    this.#kept = new KeptLinks(deps.store.table('links'))
    this.#receiving = new Receiving(deps, { find: (secret) => this.find(secret), put: (link) => this.#kept.put(link) })
  }

  create: PeerLinks['create'] = (
    ref,
    { password, name, asItIsNow = false, upload = false, maxSize, ...options } = {},
  ) => {
    const { clock, random, opening, operations } = this.#deps
    return operations.run(options, async (signal) => {
      const madeMs = clock.nowMs()
      const { expiresMs = upload ? madeMs + inboxLimits.defaultMs : undefined } = options
      if (upload ? asItIsNow : maxSize !== undefined)
        throw new NodeError('REQUEST_INVALID', 'only an upload link has a size limit, and it cannot show a snapshot')
      if (expiresMs !== undefined && !(expiresMs > madeMs && expiresMs <= lastDateMs))
        throw new NodeError('REQUEST_INVALID', 'a link must end after it begins, and before the year 275760')
      if (password === '') throw new NodeError('REQUEST_INVALID', 'a password has at least one character')
      if ([ref, name ?? ''].some((text) => text.length > limits.refCharactersMax))
        throw new NodeError('REQUEST_INVALID', `a REF or a name has at most ${limits.refCharactersMax} characters`)
      if (this.#active().length >= limits.linksMax)
        throw new NodeError(
          'REQUEST_INVALID',
          `there are ${limits.linksMax} links already; 'potluck link rm' ends some`,
        )
      // Where they would lead to nothing, none is made.
      const base = await opening.base({ signal })
      const secret = base32.baseEncode(random.bytes(secretBytes))
      const link = {
        secret,
        ref,
        name: name ?? (contentIn(ref)?.path.length === 0 ? '' : lastName(ref)),
        follows: !asItIsNow && !contentIn(ref),
        madeMs,
        expiresMs,
        inbox: undefined,
        password: password === undefined ? undefined : await hashed(password, random),
      }
      if (upload) {
        const inbox = await this.#receiving.inboxAt(ref, maxSize ?? inboxLimits.defaultBytes, signal)
        const made = { ...link, inbox, shown: undefined, isFolder: true, follows: false }
        await this.#kept.put(made)
        this.wake()
        return infoOf(made, base)
      }
      try {
        const made = await this.#bring(link, { ...options, signal }, async ({ isPinned, isPrivate, ...shown }) => {
          // Asking for a pin's label would tell the members the CID.
          const called = link.name || (isPrivate ? '' : await this.#labelOf(shown.shown, { signal }))
          return { ...link, ...shown, name: called, follows: link.follows && !isPinned }
        })
        this.wake()
        return infoOf(made, base)
      } catch (error) {
        await this.#end(link)
        throw error
      }
    })
  }

  list: PeerLinks['list'] = (options = {}) => {
    const { operations, opening } = this.#deps
    const links = () => this.#active()
    const receiving = this.#receiving
    return operations.stream(options, async function* (signal) {
      const all = links()
      if (all.length === 0) return
      const base = await opening.base({ signal })
      const served = all.some(({ inbox }) => inbox) ? await receiving.folderIds(signal) : undefined
      for (const link of all) {
        const { upload, ...info } = infoOf(link, base)
        const isClosed = link.inbox && served?.has(link.inbox.folderId) === false
        yield { ...info, ...(upload && { upload: isClosed ? { ...upload, closed: true } : upload }) }
      }
    })
  }

  remove: PeerLinks['remove'] = (link, options = {}) =>
    this.#deps.operations.run(options, async (signal) => {
      const all = this.#kept.all()
      const found = all.filter(({ secret, ref }) => link === ref || link.split(/[/?#]/).includes(secret))
      if (found.length === 0)
        throw new NodeError('REF_NOT_FOUND', `there is no link '${link}'; 'potluck link ls' shows all`)
      const { url } = await this.#deps.opening.base({ signal })
      for (const one of found) await this.#end(one)
      return { urls: found.map(({ secret }) => urlOf(url, secret)) }
    })

  /** What the gateway answers to whoever tries whether links open there. */
  answer(question: string): string {
    return this.#deps.opening.answer(question)
  }

  /** The link with this secret, unless it has ended. */
  find(secret: string): Link | undefined {
    const link = this.#kept.get(secret)
    return link && !this.#ending.has(secret) && !this.#hasEnded(link) ? link : undefined
  }

  /** Does some work for somebody who looks at a link. Its signal aborts when the link ends, too. */
  async whileOpen<T>(
    { secret, expiresMs }: Link,
    { signal }: Abortable,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { clock } = this.#deps
    const { controller, detach } = linkedController(signal)
    const end = () => controller.abort(new NodeError('LINK_ENDED', 'this link has ended'))
    const cancel = expiresMs === undefined ? () => {} : clock.timer(expiresMs - clock.nowMs(), end)
    const all = this.#open.get(secret) ?? new Set()
    this.#open.set(secret, all.add(controller))
    try {
      return await work(controller.signal)
    } finally {
      cancel()
      detach()
      all.delete(controller)
      if (all.size === 0) this.#open.delete(secret)
    }
  }

  /** Puts a file into the directory of an upload link; see Receiving. */
  receive(link: Link, file: SentFile, options: Abortable): Promise<number> {
    return this.#deps.operations.run(options, (signal) =>
      this.whileOpen(link, { signal }, (signal) => this.#receiving.receive(link.secret, file, signal)),
    )
  }

  /** What a link shows now; if that cannot be found out, what it showed last. */
  async shownBy(link: Link, options: Abortable): Promise<CID> {
    if (!link.follows) return link.shown!
    const { reading, clock } = this.#deps
    const nowMs = clock.monotonicMs()
    const known = this.#fresh.get(link.secret)
    if (known && known.untilMs > nowMs) return known.cid
    const cid = await reading
      .run(link.ref, 'link', options, async (content, resolved, signal) => {
        await this.#requireSameFolder(link.secret, resolved, signal)
        return (await resolvePath(content, resolved, { signal })).cid
      })
      .catch((error: unknown) => {
        options.signal?.throwIfAborted()
        if (isGone(error)) throw error
        return link.shown!
      })
    this.#fresh.set(link.secret, { cid, untilMs: nowMs + times.linkFreshMs })
    return cid
  }

  status(): string {
    return `${this.#kept.all().length} links`
  }

  /** Lets go of what has ended, and brings what names and folders hold by now. */
  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock } = this.#deps
    for (const { secret } of this.#kept.all()) {
      // It may have been removed since this step began.
      const link = this.#kept.get(secret)
      if (!link) continue
      // A wrong clock closes a link, but only proven time deletes it: its content may be stored nowhere else.
      const periodMs = (link.expiresMs ?? link.madeMs) - link.madeMs
      const provenMs =
        (this.#deps.peer.online?.components.pins.passed.expiredBeforeMs(periodMs) ?? -Infinity) + periodMs
      if (this.#hasEnded(link, provenMs)) await this.#end(link, { kind: 'expired' })
      else if (link.follows && !this.#hasEnded(link)) await this.#follow(link, signal)
    }
    const ends = this.#active().flatMap(({ expiresMs }) => expiresMs ?? [])
    const nextMs = Math.min(...ends.map((endMs) => endMs - clock.nowMs()), times.linksFollowEveryMs)
    return { next: 'later', delayMs: Math.max(nextMs, 0) }
  }

  /** What cannot be had now, such as while others are away, is shown as it was. */
  async #follow(link: Link, signal: AbortSignal): Promise<void> {
    const following = this.#bring(link, { signal }, async ({ shown, isFolder }) => ({ ...link, shown, isFolder }))
    await following.catch(() => signal.throwIfAborted())
  }

  /** Brings all that a REF means now, and stores its root together with the link that `linkFor` makes of it. */
  #bring(
    before: Pick<Link, 'secret' | 'ref'> & Partial<Pick<Link, 'shown'>>,
    options: LongOptions,
    linkFor: (found: { shown: CID; isFolder: boolean; isPinned: boolean; isPrivate: boolean }) => Promise<Link>,
  ): Promise<Link> {
    const [{ reading, store }, { secret, ref, shown }] = [this.#deps, before]
    return reading.run(ref, 'link', options, async (content, resolved, signal) => {
      await this.#requireSameFolder(secret, resolved, signal)
      const { cid, type } = await resolvePath(content, resolved, { signal })
      if (type !== 'file' && type !== 'directory')
        throw new NodeError(
          'REQUEST_INVALID',
          `'${ref}' is neither a file nor a folder, and people could not look at it`,
        )
      const { pins } = resolved.space?.store ?? store
      const isKept = cid.equals(shown) && cid.equals(pins.kept(keptAs(before)))
      if (!isKept) await content.bring(cid, { signal })
      const [isPinned, isPrivate] = [resolved.isPinned === true, resolved.space !== undefined]
      const link = await linkFor({ shown: cid, isFolder: type === 'directory', isPinned, isPrivate })
      // A link that was removed meanwhile must not come back.
      if (!isKept && (!shown || this.find(secret)))
        await pins.keep(keptAs(link), cid, { rows: this.#kept.storing(link) })
      return link
    })
  }

  /** A link follows its folder through a conversion, but never to another private folder of that name. Throws REF_NOT_FOUND. */
  async #requireSameFolder(secret: string, { space }: Resolved, signal: AbortSignal | undefined): Promise<void> {
    const link = this.#kept.get(secret)
    if (!space || !link?.shown || space.store.hide(link.shown).equals(this.#deps.store.pins.kept(keptAs(link)))) return
    const folders = this.#deps.needFolders()
    const { keys, ledger } = folders.private.deps
    // A name that holds a private CID was set on purpose.
    if (!`/${link.ref.normalize('NFC')}/`.includes(`/${keys.nameOf(space.id)}/`)) return
    const isOlder = ledger.all().some((one) => folderIdOf(one) === space.id && link.madeMs <= one.atMs)
    if (isOlder && (await folders.convertedNames({ signal })).has(space.id)) return
    throw new NodeError('REF_NOT_FOUND', 'the folder of this link is gone')
  }

  /** What people call content that is pinned; empty if nobody has said. */
  async #labelOf(cid: CID, options: Abortable): Promise<string> {
    const status = await this.#deps.peer.online?.components.pins.status(cid, options).catch(() => undefined)
    return status?.label ?? ''
  }

  async #end(link: Pick<Link, 'secret'>, reason: Reason = { kind: 'withdrawn' }): Promise<void> {
    this.#ending.add(link.secret)
    try {
      await this.#deps.store.pins.release([keptAs(link)], reason, this.#kept.removal(link))
    } finally {
      this.#ending.delete(link.secret)
    }
    const ended = new NodeError('LINK_ENDED', 'this link has ended')
    for (const controller of this.#open.get(link.secret) ?? []) controller.abort(ended)
  }

  #active(): Link[] {
    return this.#kept.all().filter((link) => !this.#hasEnded(link))
  }

  /** Or a release before 0.4.0 never finished it. */
  #hasEnded({ expiresMs, shown, inbox }: Link, nowMs = this.#deps.clock.nowMs()): boolean {
    return (shown ?? inbox) === undefined || (expiresMs !== undefined && expiresMs <= nowMs)
  }
}

function infoOf(
  { secret, ref, name, isFolder, follows, madeMs, expiresMs, password, inbox }: Link,
  { url, opens, note }: Base,
): LinkInfo {
  return {
    url: urlOf(url, secret),
    opens,
    expires: expiresMs === undefined ? null : new Date(expiresMs).toISOString(),
    ref,
    name,
    type: isFolder ? 'directory' : 'file',
    follows,
    password: password !== undefined,
    made: new Date(madeMs).toISOString(),
    ...(inbox && { upload: { maxSize: inbox.maxBytes, size: inbox.bytes, files: inbox.files } }),
    ...(note !== undefined && { note }),
  }
}

function urlOf(base: string, secret: string): string {
  return `${base}/link/${secret}`
}

/** What the store calls the root that a link needs. */
function keptAs({ secret }: Pick<Link, 'secret'>): string {
  return `link/${keyOf(secret)}`
}

/** There is an answer, and it is that there is nothing. */
function isGone(error: unknown): boolean {
  return ['REF_NOT_FOUND', 'PATH_NOT_FOUND'].includes(codeOf(error) ?? '')
}

/** A REF that says itself which content it means. */
function contentIn(ref: string): Ref | undefined {
  try {
    return parseRef(normalizeRef(ref))
  } catch (error) {
    if (codeOf(error) === 'REF_INVALID') return undefined
    throw error
  }
}

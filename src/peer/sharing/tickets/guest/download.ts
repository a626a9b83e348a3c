// Reads one version of the content that a ticket gives a *guest*, from the ticket's *owner*: its blocks, and the modes
// and times (*attributes*) that are outside them. When a connection breaks, it connects again at once, and so
// continues or learns that the ticket has ended.
import type { LongOptions } from '../../../../api/operation.ts'
import { linkedController, withDeadline } from '../../../../base/abort.ts'
import { codeOf } from '../../../../base/errors.ts'
import { useFallback } from '../../../../base/failures.ts'
import { Lru } from '../../../../base/lru.ts'
import { chunksOf } from '../../../../base/parallel.ts'
import { Turns } from '../../../../base/turns.ts'
import { linksIn } from '../../../../content/files/read/list.ts'
import { resolvePath } from '../../../../content/files/read/resolve.ts'
import type { Attributes } from '../../../../content/files/system/disk.ts'
import { linksOf } from '../../../../content/files/unixfs/links.ts'
import type { PeerId } from '../../../../core/peer.ts'
import type { BlockStore, Lease, LeaseOptions } from '../../../../core/ports.ts'
import type { Progress } from '../../../../core/progress.ts'
import { sessionWith } from '../../../../network/exchange/one-supplier.ts'
import { type Content, OnlineContent } from '../../../ground/reading/content.ts'
import { NodeError } from '../../../home/errors.ts'
import { guestLimits, guestTimes } from '../limits.ts'
import {
  attributeLists,
  type Dialog,
  type GuestReport,
  guestReports,
  pathLists,
  receipts,
  type Shown,
} from '../messages.ts'
import { OwnerChannels } from './owner-channels.ts'
import { type GuestDeps, interrupted, type Visit } from './visit.ts'

export interface Opened {
  visit: Visit
  /** The first connection to the owner. */
  dialog: Dialog
  /** What the owner offers: the root of the content, and whether it is a directory. */
  shown: Shown
}

/** A guest has one sender, and looks for no others. */
function inGuestTerms(progress: Progress): Progress {
  if (progress.phase === 'looking up') return { ...progress, phase: 'waiting', note: 'for the sender to answer' }
  return { ...progress, note: undefined }
}

export class GuestDownload implements AsyncDisposable {
  readonly content: Content
  readonly shown: Shown
  /** Also aborts when the owner refuses to continue. */
  readonly signal: AbortSignal
  readonly #deps: GuestDeps
  readonly #visit: Visit
  readonly #cancellation: ReturnType<typeof linkedController>
  readonly #lease: Lease
  readonly #turns = new Turns()
  readonly #attributesByDirectory = new Lru<string, Promise<Map<string, Attributes>>>(guestLimits.directoriesCached)
  readonly #channels: OwnerChannels
  #attributesDialog: Dialog | undefined

  constructor(
    deps: GuestDeps,
    store: BlockStore,
    { visit, dialog, shown }: Opened,
    { signal, onProgress, beforeWrite }: LongOptions & Pick<LeaseOptions, 'beforeWrite'>,
  ) {
    this.#deps = deps
    this.#visit = visit
    this.shown = shown
    this.#cancellation = linkedController(signal)
    this.signal = this.#cancellation.controller.signal
    this.#lease = store.lease('get', { beforeWrite })
    this.#channels = new OwnerChannels({ visit, shown, controller: this.#cancellation.controller }, dialog.channel)

    this.content = new OnlineContent(store, () => this.#openSession(store, onProgress))
  }

  /** A fetch session whose only supplier is the owner. */
  #openSession(store: BlockStore, onProgress: LongOptions['onProgress']): ReturnType<typeof sessionWith> {
    const owner = {
      peer: this.#visit.ticket.peer,
      open: () => this.#channels.next(),
      onBroken: () => this.#channels.prepareNext(),
    }

    const { throttles, clock, log } = this.#deps
    const writer = store.writer(this.#lease)
    const sessionDeps = { self: 'guest' as PeerId, store, writer, linksOf, throttles, clock, log }
    return sessionWith(sessionDeps, owner, this.shown.root, {
      signal: this.signal,
      onProgress: onProgress && ((progress) => onProgress(inGuestTerms(progress))),
    })
  }

  /**
   * Throws unless the root is a file or a directory, as offered. A symbolic link would lead a later download out of its
   * target.
   */
  async requireOfferedType(): Promise<void> {
    const { root, isFolder } = this.shown
    const { type } = await resolvePath(this.content, { root, path: [] }, { signal: this.signal })

    const offered = isFolder ? 'directory' : 'file'
    if (type !== offered)
      throw new NodeError('LINK_UNAVAILABLE', `the sender offers a ${offered}, but sends something else`)
  }

  /** The attributes of one path. Those of its whole directory are requested together, and cached. */
  readonly attributesAt = async (names: readonly string[]): Promise<Attributes> => {
    if (names.length === 0) return (await this.attributesOf([''])).get('') ?? {}

    const above = names.slice(0, -1)
    const directoryAttributes = this.#attributesByDirectory.get(above.join('/')) ?? this.#attributesOfChildren(above)
    this.#attributesByDirectory.set(above.join('/'), directoryAttributes)
    return (await directoryAttributes).get(names.join('/')) ?? {}
  }

  async attributesOf(paths: readonly string[]): Promise<Map<string, Attributes>> {
    const found = new Map<string, Attributes>()

    for (const chunk of chunksOf(paths, guestLimits.pathsMax)) {
      // Try twice, because the owner may have dropped the connection as idle.
      const answers = await this.#turns.run(() =>
        this.#requestAttributes(chunk).catch(() => this.#requestAttributes(chunk)),
      )
      for (const [at, path] of chunk.entries()) found.set(path, answers[at] ?? {})
    }
    return found
  }

  /** Only for an owner that `takesReports`. The last report resolves once the owner has confirmed it. */
  report(report: GuestReport): Promise<void> {
    const send = (): Promise<void> =>
      this.#converse(guestTimes.probeMs, async (dialog) => {
        await dialog.say(pathLists, [])
        await dialog.say(guestReports, report)
        if (!report.isLast) return

        await dialog.hear(receipts)
        this.#attributesDialog = undefined
        await dialog.channel.close().catch(useFallback)
      })

    return this.#turns.run(() => (report.isLast ? send().catch(send) : send()))
  }

  /** Throws an error of the download in a guest's terms. */
  readonly explain = (error: unknown): never => {
    this.signal.throwIfAborted()
    const unavailable = (why: string) => new NodeError('LINK_UNAVAILABLE', why, { retryable: true, cause: error })
    const isWithheld = codeOf(error) === 'WITHHELD'
    const isSentFile = this.shown.takesReports && !this.shown.isFolder
    if (isWithheld && isSentFile)
      throw new NodeError('LINK_ENDED', 'the file has changed at the sender; ask for a new ticket', { cause: error })
    if (isWithheld) throw unavailable('the sender no longer has the content as it was offered')
    if (!['NO_PROVIDERS', 'STALLED'].includes(codeOf(error) ?? '')) throw error

    const { failure } = this.#channels
    if (failure && codeOf(failure) !== 'LINK_UNAVAILABLE') throw failure

    const what = failure
      ? 'the connection to the sender broke, and it does not answer'
      : 'the sender has stopped delivering'
    throw unavailable(`${what}; repeat the command to resume`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    using _lease = this.#lease
    this.#cancellation.detach()
    await this.content[Symbol.asyncDispose]()
  }

  async #attributesOfChildren(path: string[]): Promise<Map<string, Attributes>> {
    const { content, signal } = this
    const { block } = await resolvePath(content, { root: this.shown.root, path }, { signal })
    const links = linksIn(content, block, { signal })
    const paths = await Array.fromAsync(links, ({ name }) => [...path, name].join('/'))
    return await this.attributesOf(paths)
  }

  #requestAttributes(paths: readonly string[]): Promise<readonly Attributes[]> {
    return this.#converse(guestTimes.answerMs, async (dialog) => {
      await dialog.say(pathLists, paths)
      return await dialog.hear(attributeLists)
    })
  }

  /** Runs `work` on the connection for attributes and reports. The caller must have its turn. */
  async #converse<T>(patienceMs: number, work: (dialog: Dialog) => Promise<T>): Promise<T> {
    const { signal } = this
    const dialog = this.#attributesDialog ?? (await this.#visit.enter('attributes', this.shown.root, { signal })).dialog
    this.#attributesDialog = dialog

    try {
      return await withDeadline(this.#deps.clock, patienceMs, 'the answer', () => work(dialog), { signal })
    } catch (error) {
      dialog.channel.abort(error as Error)
      this.#attributesDialog = undefined
      throw interrupted(error)
    }
  }
}

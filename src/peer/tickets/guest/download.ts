// Reads one version of a ticket's content: its blocks, and the attributes that are outside them. When a connection
// breaks, it asks again at once, and so continues or learns that the ticket has ended.
import type { LongOptions } from '../../../api/operation.ts'
import { linkedController, withDeadline } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { Lru } from '../../../base/lru.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { Turns } from '../../../base/turns.ts'
import { linksIn } from '../../../content/files/read/list.ts'
import { resolvePath } from '../../../content/files/read/resolve.ts'
import type { Attributes } from '../../../content/files/system/disk.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { BlockStore, Channel, Lease } from '../../../core/ports.ts'
import { sessionWith } from '../../../network/exchange/one-supplier.ts'
import { NodeError } from '../../home/errors.ts'
import { type Content, OnlineContent } from '../../operations/content.ts'
import { guestLimits, guestTimes } from '../limits.ts'
import { attributeLists, type Dialog, pathLists, type Shown } from '../messages.ts'
import { type GuestDeps, interrupted, type Visit } from './visit.ts'

interface Opened {
  visit: Visit
  /** The connection of `Visit.look`. */
  dialog: Dialog
  shown: Shown
}

export class GuestDownload implements AsyncDisposable {
  readonly content: Content
  readonly shown: Shown
  /** Also aborts when the owner refuses to continue. */
  readonly signal: AbortSignal
  readonly #deps: GuestDeps
  readonly #visit: Visit
  readonly #linked: ReturnType<typeof linkedController>
  readonly #lease: Lease
  readonly #turns = new Turns()
  readonly #directories = new Lru<string, Promise<Map<string, Attributes>>>(guestLimits.directoriesCached)
  /** A connection for blocks that is not in use yet. */
  #spare: Promise<Channel | undefined> | undefined
  #ofAttributes: Dialog | undefined
  /** Why the last attempt to connect failed. */
  #failure: unknown

  constructor(
    deps: GuestDeps,
    store: BlockStore,
    { visit, dialog, shown }: Opened,
    { signal, onProgress }: LongOptions,
  ) {
    this.#deps = deps
    this.#visit = visit
    this.shown = shown
    this.#linked = linkedController(signal)
    this.signal = this.#linked.controller.signal
    this.#lease = store.lease('get')
    this.#spare = Promise.resolve(dialog.channel)

    const owner = {
      peer: visit.ticket.peer,
      open: () => this.#nextChannel(),
      onBroken: () => {
        this.#spare ??= this.#reconnect()
      },
    }
    const { throttles, clock, log } = deps
    this.content = new OnlineContent(store, () => {
      const parts = {
        self: 'guest' as PeerId,
        store,
        writer: store.writer(this.#lease),
        linksOf,
        throttles,
        clock,
        log,
      }
      return sessionWith(parts, owner, shown.root, { signal: this.signal, onProgress })
    })
  }

  /** Throws unless the root is a file or a directory, as offered. A link would lead a later download out of its target. */
  async requireOfferedType(): Promise<void> {
    const { root, isFolder } = this.shown
    const { type } = await resolvePath(this.content, { root, path: [] }, this)

    const offered = isFolder ? 'directory' : 'file'
    if (type !== offered)
      throw new NodeError('LINK_UNAVAILABLE', `the sender offers a ${offered}, but sends something else`)
  }

  /** Asks about a whole directory at once. */
  readonly attributesAt = async (names: readonly string[]): Promise<Attributes> => {
    if (names.length === 0) return (await this.attributesOf([''])).get('') ?? {}

    const above = names.slice(0, -1)
    const all = this.#directories.get(above.join('/')) ?? this.#attributesIn(above)
    this.#directories.set(above.join('/'), all)
    return (await all).get(names.join('/')) ?? {}
  }

  async attributesOf(paths: readonly string[]): Promise<Map<string, Attributes>> {
    const found = new Map<string, Attributes>()

    for (const chunk of chunksOf(paths, guestLimits.pathsMax)) {
      // The owner may have dropped the connection as idle.
      const answers = await this.#turns.run(() => this.#ask(chunk).catch(() => this.#ask(chunk)))
      for (const [at, path] of chunk.entries()) found.set(path, answers[at] ?? {})
    }
    return found
  }

  /** Throws an error of the download in a guest's terms. */
  readonly explain = (error: unknown): never => {
    this.signal.throwIfAborted()
    if (!['NO_PROVIDERS', 'STALLED'].includes(codeOf(error) ?? '')) throw error

    const why =
      'the sender did not deliver all of the content: a file there may have changed, or the connection has stalled'
    throw this.#failure ?? new NodeError('LINK_UNAVAILABLE', why, { retryable: true, cause: error })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    using _lease = this.#lease
    this.#linked.detach()
    await this.content[Symbol.asyncDispose]()
  }

  async #nextChannel(): Promise<Channel> {
    const next = this.#spare ?? this.#reconnect()
    this.#spare = undefined

    const channel = await next
    if (!channel) throw this.#failure
    return channel
  }

  async #reconnect(): Promise<Channel | undefined> {
    try {
      const { dialog } = await this.#visit.enter('blocks', this.shown.root, this)
      this.#failure = undefined
      return dialog.channel
    } catch (error) {
      this.#failure = error
      if (codeOf(error) !== 'LINK_UNAVAILABLE') this.#linked.controller.abort(error)
      return undefined
    }
  }

  async #attributesIn(path: string[]): Promise<Map<string, Attributes>> {
    const { block } = await resolvePath(this.content, { root: this.shown.root, path }, this)
    const paths = await Array.fromAsync(linksIn(this.content, block, this), ({ name }) => [...path, name].join('/'))
    return await this.attributesOf(paths)
  }

  async #ask(paths: readonly string[]): Promise<readonly Attributes[]> {
    const dialog = this.#ofAttributes ?? (await this.#visit.enter('attributes', this.shown.root, this)).dialog
    this.#ofAttributes = dialog

    try {
      await dialog.say(pathLists, paths)

      const answer = () => dialog.hear(attributeLists)
      return await withDeadline(this.#deps.clock, guestTimes.answerMs, 'the answer', answer, this)
    } catch (error) {
      dialog.channel.abort(error as Error)
      this.#ofAttributes = undefined
      throw interrupted(error)
    }
  }
}

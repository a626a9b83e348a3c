// A peer's operations with *tickets*: texts with which another person's potluck, a *guest*, uses a link of its *owner*.
// A peer can be either. Once it has issued a ticket it always receives guests, so that one with a revoked ticket is
// told so.
//
// As an owner, the peer serves guests through a `Reception`. A ticket's secret leads to an *offer*: a stored link, or
// the files of a running `send`. As a guest, it downloads, uploads, or *follows* a link: it keeps a directory equal to
// it.

import type { CatOptions, Got } from '../../../api/content.ts'
import type { LinkInfo } from '../../../api/links.ts'
import type { Peer } from '../../../api/operations.ts'
import type { FollowInfo } from '../../../api/tickets.ts'
import type { Abortable } from '../../../base/abort.ts'
import { logged } from '../../../base/failures.ts'
import type { Scope } from '../../../base/scope.ts'
import { ThrottleShare } from '../../../network/exchange/throttle.ts'
import { newThrottles } from '../../../network/exchange/throttled-network.ts'
import { decodeGuestTicket } from '../../../network/p2p/door/ticket.ts'
import type { Operations } from '../../ground/in-flight.ts'
import type { Reading } from '../../ground/reading/reading.ts'
import { parseSetting } from '../../home/config.ts'
import { requireNoMount } from '../../mounts/places.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'
import type { OnlineLifecycle } from '../../node/online-lifecycle.ts'
import { withoutDenied } from '../gate/denied-paths.ts'
import { type Outgoing, outgoingAt } from '../gate/outgoing.ts'
import type { Links } from '../links/links.ts'
import type { FollowerDeps } from './follow/follower.ts'
import { Follows } from './follow/follows.ts'
import { type GuestGetOptions, getByTicket } from './guest/get.ts'
import { readByTicket, streamByTicket, type TicketContent, type TicketOptions } from './guest/stream.ts'
import { uploadFiles } from './guest/upload.ts'
import type { GuestDeps } from './guest/visit.ts'
import {
  addressesForGuests,
  findReach,
  type IssueDeps,
  type Issued,
  issueTicket,
  type TicketTerms,
} from './owner/issue.ts'
import { linkOffer } from './owner/offer.ts'
import { Reception } from './owner/reception.ts'
import { issueOnOwnHost } from './owner/send-host.ts'
import { type SendingOffer, sendOffer } from './owner/sending.ts'

interface TicketsDeps
  extends Pick<OnlineDeps, 'home' | 'store' | 'readable' | 'environment' | 'clock' | 'random' | 'log'> {
  operations: Operations
  reading: Reading
  links: () => Links
  lifecycle: Pick<OnlineLifecycle, 'online' | 'need' | 'follow' | 'config'>
}

/** This row of this table exists once the peer has issued a ticket. */
const tableName = 'guests'
const issuedRow = 'issued'

export class Tickets {
  readonly #deps: TicketsDeps
  readonly #guest: GuestDeps & FollowerDeps
  readonly #followedDirectories: Follows
  /** The offers of the running `send` operations, by the secrets of their tickets. */
  readonly #sendOffers = new Map<string, SendingOffer>()
  /** Set while the peer receives guests. Resolves with the function that closes the reception and drops them. */
  #reception: Promise<() => void> | undefined

  constructor(deps: TicketsDeps) {
    const { home, clock, random, log, lifecycle } = deps
    this.#deps = deps
    this.#guest = {
      home,
      clock,
      random,
      log,
      // These two read the online part at each use, because a join or leave replaces it.
      get throttles() {
        return lifecycle.online?.components.exchange.throttles ?? newThrottles(clock, {})
      },
      get mdns() {
        return lifecycle.config.mdns
      },
      expiredBeforeMs(periodMs) {
        // The pins keep a measure of elapsed time that jumps of the wall clock cannot inflate.
        const elapsedTime = lifecycle.need().components.pins.passed
        return elapsedTime.expiredBeforeMs(periodMs)
      },
    }
    this.#followedDirectories = new Follows(this.#guest)
  }

  async start(scope: Scope): Promise<void> {
    const { lifecycle, environment } = this.#deps
    scope.defer(lifecycle.follow((online) => this.#attach(online)))

    const follows = scope.use(this.#followedDirectories)
    follows.runInBackground()
    // `follows.directory` stores what is followed. If it is empty, there is nothing to resume.
    if (await environment.hasEntries?.(follows.directory)) await follows.resume()
  }

  /** Makes a ticket, after ensuring that its guest will be received. */
  readonly issue = async (terms: TicketTerms, options: Abortable): Promise<Issued> => {
    const { lifecycle, store } = this.#deps
    const online = lifecycle.need()

    if (!this.#hasIssued) await store.table(tableName).write([{ put: issuedRow, value: Uint8Array.of(1) }])
    await this.#openReception(online)
    return await issueTicket(this.#issueDeps(online), terms, options)
  }

  /** Tests this machine's reach once. The result gives any earlier ticket the present addresses. */
  async renewer(options: Abortable): Promise<((ticket: string) => Issued) | undefined> {
    const { online } = this.#deps.lifecycle
    if (!online) return undefined

    await this.#openReception(online)
    const { ticketFor, opens, note } = await findReach(this.#issueDeps(online), options)
    return (ticket) => ({ ticket: ticketFor?.(decodeGuestTicket(ticket)) ?? ticket, opens, note })
  }

  #issueDeps({ host, knownHubs, components }: Online): IssueDeps {
    const { clock, log } = this.#deps
    const members = components.members
      .members()
      .filter(({ peer, state, liveness }) => peer !== host.network.self && state === 'joined' && liveness !== 'dead')
    return { host, hubs: knownHubs.wanted(), members, clock, log }
  }

  /** The running `send` operations, by the secrets of their tickets. */
  sends(): Map<string, LinkInfo> {
    return new Map([...this.#sendOffers].flatMap(([secret, { info }]) => (info ? [[secret, info]] : [])))
  }

  /** Ends a running `send`. False if none has this secret. */
  revoke(secret: string): boolean {
    const offer = this.#sendOffers.get(secret)
    offer?.revoke()
    return offer !== undefined
  }

  /** As an owner: offers local files under a new ticket while the operation runs. */
  readonly send: Peer['send'] = (source, options = {}) => {
    const { operations, lifecycle, reading, home, clock, random } = this.#deps
    const folders = () => lifecycle.online?.folders

    // The rendezvous for one `send` gets a host of its own, so that the peer itself stays out of it.
    const issue = async (terms: TicketTerms, { signal, scope }: Abortable & { scope: Scope }): Promise<Issued> => {
      const rendezvous = parseSetting('rendezvous', options.rendezvous ?? 'off', 'send') as string
      const issued = await this.issue(terms, { signal })
      if (issued.opens === 'everybody' || rendezvous === 'off') return issued

      const config = { ...lifecycle.config, announce: [], rendezvous }
      const find = (secret: string) => (secret === terms.secret ? this.#sendOffers.get(secret) : undefined)
      const { takedowns } = lifecycle.need().components
      const hostDeps = { home, config, find, takedowns, hubs: [], throttles: this.#guest.throttles, clock, random }
      return await issueOnOwnHost(hostDeps, terms, { signal, scope })
    }

    return operations.stream(options, (signal) => {
      const outgoingAt = async (path: string): Promise<Outgoing> =>
        await withoutDenied({ reading, folders }, await this.#outgoingAt(path), { signal })
      const sendDeps = { offers: this.#sendOffers, issue, outgoingAt, home, clock, random }

      return sendOffer(sendDeps, source, { ...options, signal })
    })
  }

  /** As a guest: uploads local files to the link that a ticket opens. */
  readonly sendTo: Peer['sendTo'] = (source, ticket, options = {}) => {
    const local = { source, outgoingAt: (path: string) => this.#outgoingAt(path) }
    return this.#deps.operations.run(options, (signal) =>
      uploadFiles(this.#guest, local, ticket, { ...options, signal }),
    )
  }

  /** As a guest: downloads what a ticket opens, and with `follow` keeps the directory current. */
  get(ticket: string, given: GuestGetOptions): Promise<Got> {
    return this.#deps.operations.run(given, (signal) => {
      const options = { ...given, signal }
      return options.follow ? this.#followedDirectories.add(ticket, options) : getByTicket(this.#guest, ticket, options)
    })
  }

  /** As a guest: reads the one file that a ticket opens. */
  cat(ticket: string, options: CatOptions): AsyncGenerator<Uint8Array> {
    return this.#deps.operations.stream(options, (signal) =>
      streamByTicket(this.#guest, ticket, { ...options, signal }),
    )
  }

  /** As a guest: runs `work` on what a ticket opens, and stores nothing. */
  read<T>(
    ticket: string,
    options: TicketOptions,
    work: (content: TicketContent) => AsyncIterable<T>,
  ): AsyncGenerator<T> {
    return this.#deps.operations.stream(options, (signal) =>
      readByTicket(this.#guest, ticket, { ...options, signal }, work),
    )
  }

  readonly follows: Peer['follows'] = {
    list: (options = {}) => this.#deps.operations.stream(options, () => this.#listFollowed()),
    remove: (path, options = {}) => this.#deps.operations.run(options, () => this.#followedDirectories.remove(path)),
  }

  async *#listFollowed(): AsyncGenerator<FollowInfo> {
    if (await this.#deps.environment.hasEntries?.(this.#followedDirectories.directory))
      yield* this.#followedDirectories.list()
  }

  get #hasIssued(): boolean {
    return this.#deps.store.table(tableName).get(issuedRow) !== undefined
  }

  async #outgoingAt(path: string): Promise<Outgoing> {
    await requireNoMount(this.#deps, path, 'make a link with a ticket for it instead')
    return await outgoingAt(this.#deps, path)
  }

  /** Called whenever the peer goes online. The returned function is called when it goes offline. */
  #attach(online: Online): () => void {
    const onFailure = logged(this.#deps.log, 'receive guests')
    if (this.#hasIssued) this.#openReception(online).catch(onFailure)

    return () => {
      this.#reception?.then((close) => close(), onFailure)
      this.#reception = undefined
    }
  }

  /** Starts to receive guests, unless the reception is open already. */
  #openReception(online: Online): Promise<unknown> {
    const { host, components, folders, knownHubs } = online
    const { reading, readable, operations, clock } = this.#deps
    const { throttles } = components.exchange
    const links = this.#deps.links()
    const findOffer = (secret: string) =>
      this.#sendOffers.get(secret) ??
      linkOffer({ links, reading, readable, operations, folders: () => folders }, secret)

    this.#reception ??= new Reception({
      find: findOffer,
      passwords: links.passwords,
      takedowns: components.takedowns,
      addresses: () => addressesForGuests(this.#issueDeps(online)),
      // All guests together get the upload share of one stream, so that they cannot crowd out members.
      throttles: { ...throttles, upload: new ThrottleShare({ clock }, throttles.upload) },
      clock,
    }).open(host, () => knownHubs.wanted())
    return this.#reception
  }
}

// Published content: the operations, and the life cycle of this member's server. A publication is a pin and a record
// that only admins may write. A peer that neither publishes nor serves runs no worker and registers no protocol.
import type { CID } from 'multiformats/cid'
import * as commands from '../../advice/commands.ts'
import type { Peer } from '../../api/operations.ts'
import {
  type PublishAllOptions,
  type Published,
  type PublishOptions,
  type PublishOutcome,
  publishedAtOnceMax,
} from '../../api/publishing.ts'
import { sleep } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { logged } from '../../base/failures.ts'
import { chunksOf, eachOf } from '../../base/parallel.ts'
import type { Scope } from '../../base/scope.ts'
import { Turns } from '../../base/turns.ts'
import { publicationKey, publicationTag } from '../../content/pins/pin.ts'
import { parseCid } from '../../core/cid.ts'
import { acceptPartial, type Concluded, Inconclusive, requireConclusive } from '../../core/inconclusive.ts'
import { limits } from '../../core/limits.ts'
import type { Member } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Calls } from '../../core/ports.ts'
import { may, requireRight } from '../../core/rights.ts'
import { timeOf } from '../../core/units.ts'
import { RoutingError } from '../../network/routing/errors.ts'
import { provideTimes } from '../../network/routing/provide-limits.ts'
import type { Config } from '../home/config.ts'
import { describeError, NodeError } from '../home/errors.ts'
import type { PublicNames } from '../ipns/public-names.ts'
import { requireNoKeyAt } from '../ipns/targets.ts'
import { requireMember } from '../node/membership.ts'
import type { Online, OnlineDeps } from '../node/online.ts'
import type { OnlineLifecycle } from '../node/online-lifecycle.ts'
import type { Operations } from '../operations/in-flight.ts'
import type { PinRequestOptions } from '../operations/pin-request.ts'
import { pinContent } from '../operations/pins.ts'
import type { Reading } from '../operations/reading.ts'
import { findContaining } from './containing.ts'
import { storedContents } from './contents.ts'
import { type PublicPinDeps, pinForPublishing } from './pinning.ts'
import { PublishedReading } from './published-reading.ts'
import { type Publication, publicationOf, publicationValues, recordPages } from './record.ts'
import {
  type Answer,
  askedMax,
  publishingProtocol,
  type Question,
  questions,
  type RecordState,
  type Report,
  recordStateOf,
  reports,
  servingOf,
  unconfirmedOf,
  whyUnannounced,
} from './reports.ts'
import { hasPublicCopies } from './served-copy.ts'
import { PublicServer } from './server.ts'
import { type StateKind, settle, settlePollMs } from './settling.ts'

/** Concurrent publications of one call. They share commits and signatures. */
const writesAtATime = 32

interface Written {
  cid: CID
  info: Published
}

/** What the listener of `public.gateway` needs from a peer. */
export interface PublicGatewaySource {
  reading: PublishedReading
  /** Reports the listener's URL to the members, until the returned function is called. */
  listensAt(url: string): () => void
  /** Why this machine can serve no published content, whatever is published. */
  whyEmpty(): string | undefined
}

interface PublishingDeps
  extends Pick<OnlineDeps, 'home' | 'store' | 'linksOf' | 'clock' | 'random' | 'log' | 'activity'>,
    Omit<PublicPinDeps, 'store'> {
  operations: Operations
  lifecycle: OnlineLifecycle
  publicNames: Pick<PublicNames, 'announceIn' | 'recordOf'>
  reading: Pick<Reading, 'dnslinks' | 'run'>
}

export class Publishing {
  readonly gateway: PublicGatewaySource
  readonly #deps: PublishingDeps
  /** A server must have closed before the next one takes its port. */
  readonly #turns = new Turns()
  #server: PublicServer | undefined
  #calls: Promise<Calls> | undefined
  #gatewayUrl: string | undefined

  constructor(deps: PublishingDeps) {
    this.#deps = deps

    const ready = async (signal: AbortSignal): Promise<void> => {
      // In a turn, because the server may be about to be replaced.
      const server = await this.#turns.run(async () => this.#server)
      await server?.ready(signal)
    }
    this.gateway = {
      reading: new PublishedReading({ ...deps, ready, server: () => this.#server }),
      listensAt: (url) => {
        this.#gatewayUrl = url
        return () => {
          this.#gatewayUrl = undefined
        }
      },
      whyEmpty: () => whyNeverServing(deps.needOnline(), deps.lifecycle.config),
    }
  }

  async start(scope: Scope): Promise<void> {
    scope.defer(() => this.#turns.run(() => this.#closeServer()))
    scope.defer(this.#deps.lifecycle.follow((online) => this.#attach(online)))
  }

  readonly publish: Peer['publish'] = (givenText, options = {}) =>
    this.#deps.operations.run(options, async (signal) => {
      requireMember(this.#deps.needOnline().components)
      const written = await this.#write(givenText, options, signal)
      if (!options.dryRun) await this.#awaitServers([written], signal)

      return written.info
    })

  readonly publishAll: Peer['publishAll'] = (refs, options = {}) =>
    this.#deps.operations.stream(options, (signal) => this.#publishAll(refs, options, signal))

  async *#publishAll(refs: string[], options: PublishAllOptions, signal: AbortSignal): AsyncGenerator<PublishOutcome> {
    const { cwd, hidden, dryRun, ifCids, onProgress } = options
    requireMember(this.#deps.needOnline().components)
    if (refs.length > publishedAtOnceMax)
      throw new NodeError('REQUEST_INVALID', `at most ${publishedAtOnceMax} REFs can be published at once`)
    if (ifCids && ifCids.length !== refs.length)
      throw new NodeError('REQUEST_INVALID', "'ifCids' must have one CID for each REF")

    const outcomes: PublishOutcome[] = refs.map((ref) => ({ ref }))
    const allWritten: Written[] = []
    let done = 0

    await eachOf(outcomes.entries(), writesAtATime, async ([at, outcome]) => {
      try {
        const written = await this.#write(outcome.ref, { cwd, hidden, dryRun, ifCid: ifCids?.[at] }, signal)
        outcome.published = written.info
        allWritten.push(written)
      } catch (error) {
        signal.throwIfAborted()
        const { code, message } = describeError(error)
        outcome.error = { code, message }
      }
      onProgress?.({ phase: 'writing', done: ++done, total: refs.length, unit: 'files' })
    })

    if (!dryRun) await this.#awaitServers(allWritten, signal)
    yield* outcomes
  }

  /** Pins the content and writes its record. The result names no servers yet. */
  async #write(givenText: string, options: PublishOptions, signal: AbortSignal): Promise<Written> {
    const { cid, contents, ref: wholeRef } = await pinForPublishing(this.#deps, givenText, { ...options, signal })
    const ref = wholeRef.slice(0, limits.refCharactersMax).toWellFormed()
    const sinceMs = options.dryRun ? this.#deps.clock.nowMs() : await this.#writeRecord(cid, ref, signal)

    const info = { cid: cid.toString(), ref, since: timeOf(sinceMs), servers: [], addresses: [] }
    return { cid, info: { ...info, ...(contents && { contents }) } }
  }

  /** Waits for the members to serve new publications, and adds to their `info` who does. */
  async #awaitServers(written: readonly Written[], signal: AbortSignal): Promise<void> {
    const cids = written.map(({ cid }) => cid)
    const answersByChunk = await this.#settle(cids, ['starting', 'unknown', 'fetching'], signal)

    for (const [at, { info }] of written.entries())
      Object.assign(info, servingOf(answersByChunk[Math.floor(at / askedMax)]!, at % askedMax))
  }

  /**
   * Pins and publishes a DAG of which an admin, or a key that may publish, has just supplied every block. They must be
   * leased. It does not wait for the servers, so that it is cheap for many roots. Throws ROLE_REFUSED.
   */
  async publishSupplied(cid: CID, request: PinRequestOptions, signal: AbortSignal): Promise<void> {
    const { ledger, members } = requireMember(this.#deps.needOnline().components)
    requireRight(ledger, members.self, 'publish')

    const { storedBytes: dagBytes, isWhole } = await storedContents(this.#deps.store, cid, { signal })
    if (!isWhole) throw new NodeError('REQUEST_INVALID', `${cid} lacks blocks, so it cannot be published`)

    await pinContent(this.#deps.pinning(), cid, request, { dagBytes, tag: publicationTag, signal })
    await this.#writeRecord(cid, cid.toString(), signal)
  }

  /** Returns the time since which the content is published. */
  async #writeRecord(cid: CID, ref: string, signal: AbortSignal): Promise<number> {
    const { records, ledger } = this.#deps.needOnline().components
    const key = publicationKey(cid)

    const found = acceptPartial(await records.get(key, { signal }))
    const value = publicationValues.encode({ cid, ref })
    const { siblings } = await records.put(key, value, { context: found.context, signal })

    return publicationOf({ ...found, siblings }, ledger)?.sinceMs ?? this.#deps.clock.nowMs()
  }

  readonly list: Peer['publishList'] = (options = {}) =>
    this.#deps.operations.stream(options, (signal) => this.#list(signal))

  readonly unpublish: Peer['unpublish'] = (givenText, options = {}) =>
    this.#deps.operations.run(options, async (signal) => {
      const { records, ledger } = requireMember(this.#deps.needOnline().components)
      const advice = `'${commands.publishList()}' lists the published CIDs`
      const cid = parseCid(givenText.trim())
      if (!cid) throw new NodeError('REQUEST_INVALID', `'${givenText.slice(0, 80)}' is not a CID; ${advice}`)

      const ended = await this.end(cid, signal)
      const answers = ended ?? (await this.#askAll({ cids: [cid], hasChanged: false, isUrgent: false }, signal))
      const deps = { records, ledger, reading: this.#deps.reading, isPublished: this.isPublished.bind(this) }
      const { root, unread } = await findContaining(deps, cid, answers, signal)

      if (root) throw stillPublished(cid, root, { hasEnded: ended !== undefined })
      if (!ended) throw new NodeError('REF_NOT_FOUND', `${cid} is not published; ${advice}`)

      const { unconfirmed, note } = unconfirmedOf(answers)
      const notes = [note, unread && `the publication ${unread} could not be read, and may contain it`].filter(Boolean)
      return { cid: cid.toString(), unconfirmed, ...(notes.length > 0 && { note: notes.join('; ') }) }
    })

  /** Ends one publication, and returns what the members then say. Undefined if there is none. Throws STILL_NAMED. */
  async end(cid: CID, signal: AbortSignal): Promise<Answer[] | undefined> {
    const { records } = requireMember(this.#deps.needOnline().components)

    const read = await records.get(publicationKey(cid), { signal })
    const { key, siblings, context } = acceptPartial(read)
    if (!siblings.some(({ value }) => value)) {
      // If too few members answered, the record may still exist, and this throws instead.
      requireConclusive(read)
      return undefined
    }

    await requireNoKeyAt(this.#deps.needOnline().components, cid, { signal })
    const silent = await records.withdraw(key, context, { signal })
    const [answers = []] = await this.#settle([cid], ['serving', 'fetching'], signal, silent)
    return answers
  }

  /** Whether this CID is the root of a publication, as far as the members that answer know. */
  async isPublished(root: CID, signal: AbortSignal): Promise<boolean> {
    const { records, ledger } = requireMember(this.#deps.needOnline().components)
    const found = acceptPartial(await records.get(publicationKey(root), { signal }))
    return publicationOf(found, ledger) !== undefined
  }

  /** Asks the members whether one of them serves the block to the open network, and has announced it. */
  async isAnnounced(cid: CID, signal: AbortSignal): Promise<boolean> {
    const answers = await this.#askAll({ cids: [cid], hasChanged: false, isUrgent: false }, signal)
    return isAccepted(recordStateOf(answers))
  }

  /**
   * Has the serving members announce a block of a publication, and waits until one has. They refuse any other block, so
   * this publishes nothing. `root` is the CID from which a path led to it. Throws NOT_PROVIDED and NOT_ANNOUNCED.
   */
  async provide({ cid, root }: { cid: CID; root: CID }, signal: AbortSignal): Promise<{ isRenewed: boolean }> {
    const { clock } = this.#deps
    const startedMs = clock.monotonicMs()
    const isRootPublished = await this.isPublished(root, signal)

    for (;;) {
      const answers = await this.#askAll({ cids: [cid], hasChanged: false, isUrgent: true }, signal)
      const state = recordStateOf(answers)
      if (isAccepted(state)) return { isRenewed: state === 'renewed' }

      if (state === 'absent' && !isRootPublished) {
        const advice = `members need no announcement, and '${commands.publish(`${cid}`)}' makes it public`
        throw new NodeError('NOT_PROVIDED', `no member that answers serves ${cid} as published content; ${advice}`)
      }

      if (clock.monotonicMs() - startedMs >= patienceMs(answers)) {
        const why = `${cid} could not be announced: ${whyUnannounced(answers)}`
        throw new RoutingError('NOT_ANNOUNCED', why, { retryable: true })
      }
      await sleep(clock, settlePollMs, signal)
    }
  }

  async *#list(signal: AbortSignal): AsyncGenerator<Published> {
    const { records, ledger } = requireMember(this.#deps.needOnline().components)
    let doubtfulPage: Concluded<unknown> | undefined

    for await (const page of recordPages(records, { signal })) {
      if (page instanceof Inconclusive) doubtfulPage ??= page
      const publications = acceptPartial(page).flatMap((found) => publicationOf(found, ledger) ?? [])

      for (const chunk of chunksOf(publications, askedMax)) {
        const cids = chunk.map(({ cid }) => cid)
        const answers = await this.#askAll({ cids, hasChanged: false, isUrgent: false }, signal)
        yield* chunk.map((publication, at) => infoOf(publication, answers, at))
      }
    }

    // Only after the partial list, throw if too few members answered.
    requireConclusive(doubtfulPage)
  }

  /** Tells the members that the records have changed, and waits as `settle` does. Skips the `silent` ones. */
  #settle(
    cids: readonly CID[],
    transientStates: readonly StateKind[],
    signal: AbortSignal,
    silent: readonly PeerId[] = [],
  ): Promise<Answer[][]> {
    const ask = (question: Question) => this.#askAll(question, signal, silent)
    return settle({ ask, clock: this.#deps.clock }, cids, transientStates, signal)
  }

  async #askAll(question: Question, signal: AbortSignal, silent: readonly PeerId[] = []): Promise<Answer[]> {
    const online = this.#deps.needOnline()
    const { membership } = online.components.circles.readable
    const calls = await this.#openCalls(online)

    const ask = async ({ peer, liveness }: Member): Promise<Answer['report']> => {
      if (peer === membership.self) return await this.#answer(question)
      if (liveness === 'dead' || silent.includes(peer)) return { kind: 'silent' }

      try {
        return reports.decode(await calls.call(peer, questions.encode(question), { signal }))
      } catch (error) {
        signal.throwIfAborted()
        return { kind: codeOf(error) === 'PROTOCOL_UNSUPPORTED' ? 'off' : 'silent' }
      }
    }

    const members = membership.members().filter(({ state }) => state !== 'left')
    return await Promise.all(
      members.map(async (member) => {
        const { peer } = member
        return { peer, name: online.machines.names.get(peer) ?? peer, report: await ask(member) }
      }),
    )
  }

  #answer({ cids, hasChanged, isUrgent }: Question): Promise<Report> {
    return this.#turns.run(async () => {
      if (hasChanged) this.#server?.readAgain(cids)
      if (isUrgent) for (const cid of cids) this.#server?.provideSoon(cid)

      return this.#server?.report(cids) ?? { kind: 'off' }
    })
  }

  #openCalls({ components }: Online): Promise<Calls> {
    this.#calls ??= components.openCalls({
      protocol: publishingProtocol,
      answer: async (request) => reports.encode(await this.#answer(questions.decode(request))),
    })

    return this.#calls
  }

  /** Replaces the server whenever its settings or this machine's role change. The returned function ends that. */
  #attach(online: Online): () => void {
    const { lifecycle } = this.#deps
    const { members, ledger } = online.components
    let appliedSettings: string | undefined

    const update = (): void => {
      this.#server?.followScope()

      const { config } = lifecycle
      const isMember = members.standing === 'member'
      const isWanted = config['public.listen'].length > 0 || config['public.gateway'] !== ''
      const isServing = isWanted && isMember && may(ledger, members.self, 'writeRecords')
      const addresses = [config['public.listen'], config['public.bootstrap'], config['public.announce']]
      // A text that changes exactly when the server must be replaced.
      const wantedSettings = JSON.stringify([isMember, isServing && addresses])

      if (wantedSettings === appliedSettings) return
      appliedSettings = wantedSettings

      this.#inTurn(() => this.#replaceServer(online, { isMember, isServing }))
    }

    const stops = [lifecycle.changes.add(update), members.onChange(update), ledger.onChange(update)]
    update()

    return () => {
      for (const stop of stops) stop()
      this.#inTurn(() => this.#closeServer())

      // Do not close it in a turn: closing waits for the answers, which are queued for their own turns.
      this.#calls?.then((calls) => calls[Symbol.asyncDispose]()).catch(logged(this.#deps.log, 'close a protocol'))
      this.#calls = undefined
    }
  }

  /** A member that does not serve still gets a `PublicServer` while its store has public copies. */
  async #replaceServer(
    online: Online,
    { isMember, isServing }: { isMember: boolean; isServing: boolean },
  ): Promise<void> {
    const { lifecycle, store } = this.#deps
    await this.#closeServer()

    if (online !== lifecycle.online || !isMember) return
    if (!isServing && !hasPublicCopies(store)) return

    const serverDeps = { ...this.#deps, online, config: () => lifecycle.config, gateway: () => this.#gatewayUrl }
    this.#server = new PublicServer(serverDeps, { isServing })
    await this.#openCalls(online)
  }

  #inTurn(change: () => Promise<void>): void {
    this.#turns.run(change).catch(logged(this.#deps.log, 'start or stop serving published content'))
  }

  async #closeServer(): Promise<void> {
    // `await using` disposes of the server when this function ends.
    await using _server = this.#server
    this.#server = undefined
  }
}

function stillPublished(cid: CID, root: CID, { hasEnded }: { hasEnded: boolean }): NodeError {
  const own = hasEnded ? 'its own publication has ended' : 'it has no publication of its own'
  const advice = `'${commands.unpublish(`${root}`)}' ends that`
  return new NodeError('STILL_PUBLISHED', `${cid} stays public: ${own}, but ${root} contains it; ${advice}`)
}

function whyNeverServing({ components }: Online, { network }: Config): string | undefined {
  const { members, ledger } = components
  if (network === 'open')
    return `only a private cluster publishes; an open peer serves its content at the address in '${commands.config('gateway')}'`
  if (members.standing !== 'member') return 'this machine is not a member of a cluster'

  return may(ledger, members.self, 'writeRecords') ? undefined : "a storage machine cannot read its cluster's content"
}

function isAccepted(state: RecordState): boolean {
  return state === 'once' || state === 'renewed'
}

/** How long `provide` waits. It does not wait at all if no member is set up to serve. */
function patienceMs(answers: readonly Answer[]): number {
  if (answers.every(({ report }) => report.kind === 'off')) return 0

  const hasDht = answers.some(({ report }) => report.kind === 'listening' && report.hasDht)
  return hasDht ? provideTimes.provideMs : provideTimes.provideAloneMs
}

function infoOf({ cid, ref, sinceMs }: Publication, answers: readonly Answer[], at = 0): Published {
  return { cid: cid.toString(), ref, since: timeOf(sinceMs), ...servingOf(answers, at) }
}

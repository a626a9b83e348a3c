// The operations on published content. A publication is a pin and a record that only admins may write. The members
// that serve it follow those records (serving.ts).

import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { Peer } from '../../../api/operations.ts'
import {
  type PublishAllOptions,
  type Published,
  type PublishOptions,
  type PublishOutcome,
  publishedAtOnceMax,
} from '../../../api/publishing.ts'
import { sleep } from '../../../base/clock.ts'
import { chunksOf, eachOf } from '../../../base/parallel.ts'
import type { Scope } from '../../../base/scope.ts'
import { advise } from '../../../base/suggestions.ts'
import { publicationKey, publicationTag } from '../../../content/pins/pin.ts'
import type { Found } from '../../../content/records/types.ts'
import { parseCid } from '../../../core/cid.ts'
import { acceptPartial, type Concluded, Inconclusive, requireConclusive } from '../../../core/inconclusive.ts'
import { limits } from '../../../core/limits.ts'
import { requireRight } from '../../../core/rights.ts'
import { timeOf } from '../../../core/units.ts'
import { RoutingError } from '../../../network/routing/errors.ts'
import { provideTimes } from '../../../network/routing/provide-limits.ts'
import type { PinRequestOptions } from '../../ground/pins/pin-request.ts'
import { pinContent } from '../../ground/pins/pins.ts'
import { describeError, NodeError } from '../../home/errors.ts'
import { requireMember } from '../../node/membership.ts'
import { requireNoKeyAt } from '../ipns/targets.ts'
import { findContaining } from './containing.ts'
import { storedContents } from './contents.ts'
import { shareEarlierImports } from './earlier-imports.ts'
import { pinForPublishing } from './pinning.ts'
import {
  type Publication,
  publicationOf,
  publicationValues,
  publishersMax,
  publishersOf,
  recordPages,
} from './record.ts'
import {
  type Answer,
  askedMax,
  type RecordState,
  recordStateOf,
  servingOf,
  stateOf,
  unconfirmedOf,
  whyUnannounced,
} from './reports.ts'
import { type PublicGatewaySource, Serving, type ServingDeps } from './serving.ts'
import type { ServingReports } from './serving-reports.ts'
import { settlePollMs } from './settling.ts'
import { findUnpublished } from './unpublished.ts'

/** Concurrent publications of one call. They share commits and signatures. */
const writesAtATime = 32

/** How long a name waits for the serving members to fetch its new content. */
const servedWithinMs = 600_000

interface Written {
  cid: CID
  info: Published
}

export class Publishing {
  readonly gateway: PublicGatewaySource
  readonly #deps: ServingDeps
  readonly #serving: Serving
  readonly #reports: ServingReports

  constructor(deps: ServingDeps) {
    this.#deps = deps
    this.#serving = new Serving(deps)
    this.#reports = this.#serving.reports
    this.gateway = this.#serving.gateway
  }

  start(scope: Scope): Promise<void> {
    shareEarlierImports(this.#deps, scope)
    return this.#serving.start(scope)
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
    const { cwd, hidden, linked, dryRun, ifCids, onProgress } = options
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
        const written = await this.#write(outcome.ref, { cwd, hidden, linked, dryRun, ifCid: ifCids?.[at] }, signal)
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
    const answersByChunk = await this.#reports.settle(cids, ['starting', 'unknown', 'fetching'], signal)

    for (const [at, { info }] of written.entries())
      Object.assign(info, servingOf(answersByChunk[Math.floor(at / askedMax)]!, at % askedMax))
  }

  /**
   * Pins and publishes a DAG whose blocks the caller has supplied, or that are public already. They must be leased. It
   * does not wait for the servers, so that it is cheap for many roots. Without a `publisher`, the publication is an
   * admin's. Throws ROLE_REFUSED.
   */
  async publishSupplied(cid: CID, request: PinRequestOptions, signal: AbortSignal, publisher?: string): Promise<void> {
    const { ledger, members } = requireMember(this.#deps.needOnline().components)
    requireRight(ledger, members.self, 'publish')

    const { storedBytes: dagBytes, isWhole } = await storedContents(this.#deps.store, cid, { signal })
    if (!isWhole) throw new NodeError('REQUEST_INVALID', `${cid} lacks blocks, so it cannot be published`)

    await pinContent(this.#deps.pinning(), cid, request, { dagBytes, tag: publicationTag, signal })
    await this.#writeRecord(cid, cid.toString(), signal, publisher)
  }

  /** Returns the time since which the content is published. */
  async #writeRecord(cid: CID, ref: string, signal: AbortSignal, publisher?: string): Promise<number> {
    const { records, ledger } = this.#deps.needOnline().components
    const key = publicationKey(cid)

    const found = acceptPartial(await records.get(key, { signal }))
    const earlier = publishersOf(found, ledger)
    let publishers: string[] | undefined
    if (publisher !== undefined) {
      if (earlier === 'admin' || earlier.includes(publisher)) return publicationOf(found, ledger)!.sinceMs
      if (earlier.length < publishersMax) publishers = [...earlier, publisher]
    }

    const value = publicationValues.encode({ cid, ref, publishers })
    const { siblings } = await records.put(key, value, { context: found.context, signal })

    return publicationOf({ ...found, siblings }, ledger)?.sinceMs ?? this.#deps.clock.nowMs()
  }

  readonly list: Peer['publishList'] = (options = {}) =>
    this.#deps.operations.stream(options, (signal) => this.#list(signal))

  readonly unpublish: Peer['unpublish'] = (givenText, options = {}) =>
    this.#deps.operations.run(options, async (signal) => {
      requireMember(this.#deps.needOnline().components)
      const advice = advise`'${commands.publishList()}' lists the published CIDs`
      const cid = parseCid(givenText.trim())
      if (!cid) throw new NodeError('REQUEST_INVALID', advise`'${givenText.slice(0, 80)}' is not a CID; ${advice}`)

      const ended = await this.end(cid, signal)
      const answers = ended ?? (await this.#reports.askAll({ cids: [cid], hasChanged: false, isUrgent: false }, signal))
      const { root, unread } = await this.#findContaining(cid, answers, signal)

      if (root) throw stillPublished(cid, root, { hasEnded: ended !== undefined })
      if (!ended) throw new NodeError('REF_NOT_FOUND', advise`${cid} is not published; ${advice}`)

      const { unconfirmed, note } = unconfirmedOf(answers)
      const notes = [note, unread && `the publication ${unread} could not be read, and may contain it`].filter(Boolean)
      return { cid: cid.toString(), unconfirmed, ...(notes.length > 0 && { note: notes.join('; ') }) }
    })

  /** Ends one publication, and returns what the members then say. Undefined if there is none. Throws STILL_NAMED. */
  async end(cid: CID, signal: AbortSignal): Promise<Answer[] | undefined> {
    const { records } = requireMember(this.#deps.needOnline().components)

    const read = await records.get(publicationKey(cid), { signal })
    const found = acceptPartial(read)
    if (!found.siblings.some(({ value }) => value)) {
      // If too few members answered, the record may still exist, and this throws instead.
      requireConclusive(read)
      return undefined
    }

    return await this.#withdraw(cid, found, signal)
  }

  /** Removes the publishers that `isLeaving` selects. The publication ends with the last one. Throws STILL_NAMED. */
  async release(
    cid: CID,
    isLeaving: (publisher: string) => boolean,
    signal: AbortSignal,
  ): Promise<'absent' | 'ended' | 'kept'> {
    const { records, ledger } = requireMember(this.#deps.needOnline().components)
    const read = await records.get(publicationKey(cid), { signal })
    const found = acceptPartial(read)
    const earlier = publishersOf(found, ledger)
    if (earlier === 'admin') return 'kept'

    if (earlier.length === 0) {
      requireConclusive(read)
      return 'absent'
    }

    const publishers = earlier.filter((publisher) => !isLeaving(publisher))
    if (publishers.length === 0) {
      await this.#withdraw(cid, found, signal)
      return 'ended'
    }

    const value = publicationValues.encode({ cid, ref: cid.toString(), publishers })
    if (publishers.length < earlier.length) await records.put(found.key, value, { context: found.context, signal })
    return 'kept'
  }

  async #withdraw(cid: CID, { key, context }: Found, signal: AbortSignal): Promise<Answer[]> {
    const { components } = this.#deps.needOnline()
    await requireNoKeyAt(components, cid, { signal })

    const silent = await components.records.withdraw(key, context, { signal })
    const [answers = []] = await this.#reports.settle([cid], ['serving', 'fetching'], signal, silent)
    return answers
  }

  /** Whether this CID is the root of a publication, as far as the members that answer know. */
  async isPublished(root: CID, signal: AbortSignal): Promise<boolean> {
    const { records, ledger } = requireMember(this.#deps.needOnline().components)
    const found = acceptPartial(await records.get(publicationKey(root), { signal }))
    return publicationOf(found, ledger) !== undefined
  }

  /** One of the blocks that no publication serves, if there is one. */
  findUnpublished(blocks: readonly CID[], signal: AbortSignal): Promise<CID | undefined> {
    return findUnpublished({ ...this.#deps, publicationWith: this.#publicationWith.bind(this) }, blocks, signal)
  }

  async #publicationWith(cid: CID, signal: AbortSignal): Promise<CID | undefined> {
    if (await this.isPublished(cid, signal)) return cid

    const answers = await this.#reports.askAll({ cids: [cid], hasChanged: false, isUrgent: false }, signal)
    return (await this.#findContaining(cid, answers, signal)).root
  }

  #findContaining(cid: CID, answers: readonly Answer[], signal: AbortSignal): ReturnType<typeof findContaining> {
    const { records, ledger } = this.#deps.needOnline().components
    const deps = { records, ledger, reading: this.#deps.reading, isPublished: this.isPublished.bind(this) }
    return findContaining(deps, cid, answers, signal)
  }

  /**
   * Waits until no serving member that answers is still fetching a publication. Throws UNSETTLED if that takes too long,
   * or if every member that has tried has failed.
   */
  async awaitServed(root: CID, signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps
    const untilMs = clock.monotonicMs() + servedWithinMs

    for (;;) {
      const [answers = []] = await this.#reports.settle([root], ['starting', 'unknown', 'fetching'], signal)
      const states = answers.map((answer) => stateOf(answer).kind)
      const isFetching = states.includes('fetching')
      if (isFetching && clock.monotonicMs() < untilMs) continue

      const hasFailed = answers.some(
        (answer) => answer.report.kind === 'listening' && stateOf(answer).kind === 'failing',
      )
      if (!isFetching && (states.includes('serving') || !hasFailed)) return

      const why = servingOf(answers).note ?? 'a member is still fetching it'
      throw new NodeError('UNSETTLED', `${root} is not served yet, so the name was not moved: ${why}`, {
        retryable: true,
      })
    }
  }

  /** Asks the members whether one of them serves the block to the open network, and has announced it. */
  async isAnnounced(cid: CID, signal: AbortSignal): Promise<boolean> {
    const answers = await this.#reports.askAll({ cids: [cid], hasChanged: false, isUrgent: false }, signal)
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
      const answers = await this.#reports.askAll({ cids: [cid], hasChanged: false, isUrgent: true }, signal)
      const state = recordStateOf(answers)
      if (isAccepted(state)) return { isRenewed: state === 'renewed' }

      if (state === 'absent' && !isRootPublished) {
        const advice = advise`members need no announcement, and '${commands.publish(`${cid}`)}' makes it public`
        throw new NodeError(
          'NOT_PROVIDED',
          advise`no member that answers serves ${cid} as published content; ${advice}`,
        )
      }

      if (clock.monotonicMs() - startedMs >= patienceMs(answers)) {
        const why = advise`${cid} could not be announced: ${whyUnannounced(answers)}`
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
        const answers = await this.#reports.askAll({ cids, hasChanged: false, isUrgent: false }, signal)
        yield* chunk.map((publication, at) => infoOf(publication, answers, at))
      }
    }

    // Only after the partial list, throw if too few members answered.
    requireConclusive(doubtfulPage)
  }
}

function stillPublished(cid: CID, root: CID, { hasEnded }: { hasEnded: boolean }): NodeError {
  const own = hasEnded ? 'its own publication has ended' : 'it has no publication of its own'
  const advice = advise`'${commands.unpublish(`${root}`)}' ends that`
  return new NodeError('STILL_PUBLISHED', advise`${cid} stays public: ${own}, but ${root} contains it; ${advice}`)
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

// Records: keys with versioned values, kept by as many owners as the cluster's copies say, readable and writable through
// any member. This file puts the parts together and is the only one that others open.
import { copyOf } from '../base/bytes.ts'
import { sentenceOf } from '../base/errors.ts'
import { Scope } from '../base/scope.ts'
import { partitionOf } from '../core/keyspace.ts'
import { limits } from '../core/limits.ts'
import { Acceptor } from './acceptor.ts'
import { AntiEntropyWorker } from './anti-entropy.ts'
import { BatchSigner } from './batch-signer.ts'
import { BatchedPuts } from './batched-puts.ts'
import { compareAndSet } from './compare-and-set.ts'
import { type Asked, Coordinator, type Outcome } from './coordinator.ts'
import { Dots } from './dots.ts'
import { decodeSet, keyFault, parseVersion } from './encoding.ts'
import { RecordsError } from './errors.ts'
import { Followers } from './followers.ts'
import { Gossip, type News } from './gossip.ts'
import { GroupCommitTable } from './group-commit.ts'
import { HandOffWorker } from './hand-off.ts'
import { HintDelivery } from './hint-delivery.ts'
import { historyOf, listRecords } from './listing.ts'
import { Peers } from './peers.ts'
import { Ticker } from './quorum-call.ts'
import { Readiness } from './readiness.ts'
import { Replica } from './replica.ts'
import { contextOf, foundOf, shownSiblings } from './results.ts'
import { Rings } from './rings.ts'
import { realRules } from './rules.ts'
import { act, answerCalls, issueHere, type ServeDeps } from './serve.ts'
import { TombstoneCollector } from './tombstones.ts'
import type { PutResult, Records, RecordsDeps, RecordsOptions, RemoveOptions } from './types.ts'
import { Verifier } from './verifier.ts'
import { emptySet, type Version, versionOf, type Write } from './version.ts'
import { Watchers } from './watchers.ts'

const protocol = '/potluck/records/1.0.0'
const writeIdBytes = 12

/** Opens this peer's part of the records. Its workers run only when something runs them. Closing leaves the table as it is. */
export async function openRecords(deps: RecordsDeps, { copies, isInvited }: RecordsOptions): Promise<Records> {
  await using opening = new Scope()
  const { membership, signer, clock, random, log, rules = realRules } = deps
  const table = new GroupCommitTable(deps.table)
  const rings = await Rings.open({ membership, table, rules }, { copies })
  const dots = await Dots.open({ table, random, rules })
  opening.defer(() =>
    dots.close().catch((error) => log.warn(`the store was not closed in order: ${sentenceOf(error)}`)),
  )
  const verifier = new Verifier(signer)
  const replica = new Replica({ table, dots, rings, rules, verifier, clock })
  const acceptor = new Acceptor({ table, replica, verifier })
  const readiness = new Readiness({ membership, table, clock }, { isInvited })
  await readiness.compared(undefined)
  const watchers = new Watchers({ log, rules })
  const followers = new Followers({ replica, log })
  replica.onChange = (key, set) => {
    acceptor.noticed(key, set)
    for (const listeners of [watchers, followers]) listeners.tell(key, set)
  }
  replica.onGone = (key) => followers.tell(key, emptySet)
  let handOff: HandOffWorker | undefined
  let gossip: Gossip | undefined
  const serving: ServeDeps = {
    membership,
    rings,
    replica,
    acceptor,
    readiness,
    isDrained: () => handOff?.toHandOver().length === 0,
    onIssued: (key) => gossip?.tell(key),
  }
  const calls = opening.use(await deps.openCalls({ protocol, answer: answerCalls(serving) }))
  const peers = new Peers({ membership, rings, calls, local: (request) => act(serving, request, membership.self) })
  const components = {
    ...deps,
    table,
    readiness,
    rules,
    rings,
    dots,
    verifier,
    batchSigner: new BatchSigner({ signer, verifier }),
    replica,
    watchers,
    followers,
    peers,
    batchedPuts: new BatchedPuts(peers),
    ticker: new Ticker(clock),
  }
  const coordinator = new Coordinator({
    ...components,
    issueHere: (write, onDecided) => issueHere(serving, write, [], onDecided),
  })
  const hints = new HintDelivery(components)
  const antiEntropy = new AntiEntropyWorker(components)
  handOff = new HandOffWorker(components)
  gossip = opening.use(new Gossip(components, (news) => void hear(components, coordinator, news)))
  opening.defer(
    membership.onChange(({ view }) => {
      if (view) void rings.update().catch((error) => log.warn(`the ring was not kept: ${sentenceOf(error)}`))
      if (view) handOff.wake()
      hints.wake()
    }),
  )
  return new OpenRecords(
    { ...components, coordinator, handOff, workers: [hints, antiEntropy, handOff, new TombstoneCollector(components)] },
    opening.move(),
  )
}

type Components = Omit<RecordsDeps, 'rules'> & {
  rules: typeof realRules
  readiness: Readiness
  rings: Rings
  dots: Dots
  verifier: Verifier
  batchSigner: BatchSigner
  replica: Replica
  watchers: Watchers
  followers: Followers
  peers: Peers
  batchedPuts: BatchedPuts
  ticker: Ticker
}

/** Takes in what somebody has told everybody. */
async function hear(components: Components, coordinator: Coordinator, [key, set, version]: News): Promise<void> {
  const { rings, replica, watchers, verifier, log } = components
  try {
    if (set && rings.isOwner(partitionOf(key))) await replica.merge(key, set)
    else if (watchers.wants(key) && !watchers.knows(key, version)) {
      if (!set) return watchers.tell(key, (await coordinator.read(key, { level: undefined, isStrict: false })).set)
      const heard = decodeSet(key, set)
      for (const { write } of heard.siblings) verifier.check(write)
      watchers.tell(key, heard)
    }
  } catch (error) {
    log.debug(`news of '${key}' were of no use: ${sentenceOf(error)}`)
  }
}

type OpenComponents = Components & { coordinator: Coordinator; handOff: HandOffWorker; workers: Records['workers'] }

class OpenRecords implements Records {
  readonly workers: Records['workers']
  readonly #components: OpenComponents
  readonly #scope: Scope

  constructor(components: OpenComponents, scope: Scope) {
    this.#components = components
    this.#scope = scope
    this.workers = components.workers
  }

  async get(key: string, options: Parameters<Records['get']>[1] = {}): ReturnType<Records['get']> {
    requireKey(key)
    const { r: level, strict: isStrict = false, signal } = options
    const outcome = await this.#components.coordinator.read(key, { level, isStrict, signal })
    const { set, acks, wanted, from, isEnough } = outcome
    return { ...foundOf(key, set), acks, wanted, from, ...(!isEnough && { stale: true }) }
  }

  async put(key: string, value: Uint8Array, options: RemoveOptions = {}): Promise<PutResult> {
    if (value.byteLength > limits.recordValueBytesMax)
      throw new RecordsError(
        'VALUE_TOO_LARGE',
        `a value may have ${limits.recordValueBytesMax} bytes and this one has ${value.byteLength}; add it as content and store its address`,
      )
    return await this.#write(key, value, options)
  }

  async remove(key: string, options: RemoveOptions = {}): Promise<PutResult> {
    return await this.#write(key, undefined, options)
  }

  async list(prefix: string, options: Parameters<Records['list']>[1] = {}): ReturnType<Records['list']> {
    if (prefix !== '') requireKey(prefix)
    return await listRecords(this.#components, prefix, options)
  }

  async history(key: string, options: Parameters<Records['history']>[1] = {}): ReturnType<Records['history']> {
    requireKey(key)
    return await historyOf(this.#components, key, this.#components.rings.owners(partitionOf(key)), options)
  }

  watch(prefix: string, listener: Parameters<Records['watch']>[1]): () => void {
    return this.#components.watchers.add(prefix, listener)
  }

  follow(prefix: string, listener: Parameters<Records['follow']>[1]): () => void {
    return this.#components.followers.add(prefix, listener)
  }

  *local(): ReturnType<Records['local']> {
    const { replica } = this.#components
    for (const key of replica.keys('', undefined)) {
      const stored = replica.read(key)
      if (!stored) continue
      const standIn = replica.isStandInFor(key)
      yield { key, standIn, siblings: shownSiblings(stored.set), context: contextOf(stored.set) }
    }
  }

  pendingHints(): number {
    return this.#components.replica.hints.size
  }

  drained(): boolean {
    const { handOff, replica, rings, readiness } = this.#components
    if (handOff.toHandOver().length > 0 || this.pendingHints() > 0 || readiness.hasMetNobody) return false
    return replica.changing().every((key) => rings.isOwner(partitionOf(key)))
  }

  change({ copies }: Parameters<Records['change']>[0]): void {
    const { rings, handOff } = this.#components
    rings.copies = copies
    handOff.wake()
  }

  status(): ReturnType<Records['status']> {
    const { replica, rings, dots, handOff } = this.#components
    return {
      store: dots.store,
      keys: replica.digests.records,
      keysStoodIn: replica.stoodIn,
      hints: replica.hints.size,
      partitionsToHandOver: handOff.toHandOver().length,
      ringsUnsettled: rings.earlier.length,
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#scope.close()
  }

  async #write(key: string, value: Uint8Array | undefined, options: RemoveOptions): Promise<PutResult> {
    requireKey(key)
    const { w: level, strict: isStrict = false, context, ifVersion, signal } = options
    const { coordinator } = this.#components
    const asked: Asked = { level, isStrict: isStrict || ifVersion !== undefined, signal }
    const sign = (seen: Version) => this.#sign(key, value, seen)
    if (ifVersion !== undefined) {
      const outcome = await compareAndSet(this.#components, { key, sign, expected: parseVersion(ifVersion), asked })
      return putResult(key, outcome)
    }
    const given = context === undefined ? undefined : parseVersion(context)
    const present = given && !isStrict ? undefined : await coordinator.present(key, asked)
    const seen = given ?? versionOf(present ?? emptySet)
    return putResult(key, await coordinator.write(await sign(seen), asked))
  }

  #sign(key: string, given: Uint8Array | undefined, context: Version): Promise<Write> {
    const { random, clock, batchSigner } = this.#components
    const id = Buffer.from(random.bytes(writeIdBytes)).toString('base64url')
    const atMs = Math.max(0, Math.round(clock.nowMs()))
    // The write is remembered as it is, and the caller may use its bytes for something else.
    const value = given && copyOf(given)
    return batchSigner.sign({ key, value, id, context, atMs })
  }
}

function putResult(key: string, { set, acks, wanted, from }: Outcome): PutResult {
  return { key, version: contextOf(set), siblings: shownSiblings(set), acks, wanted, from }
}

function requireKey(key: string): void {
  const fault = keyFault(key)
  if (fault !== undefined) throw new RecordsError('KEY_INVALID', `this key ${fault}; choose another`)
}

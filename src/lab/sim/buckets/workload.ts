// Clients of one bucket, which call the same methods as the S3 adapter. They write, delete, read and list a few keys
// through any member, race with conditional writes, and read through another member as soon as a write is acknowledged.

import { codeOf } from '../../../base/errors.ts'
import type { Bucket, ObjectInfo, Use } from '../../../peer/buckets/objects.ts'
import type { LocalPeer } from '../../../peer/operations/local-peer.ts'
import { type Peer, programOf, streamOf } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import type { Workload } from '../peer/users.ts'
import { pick } from '../random.ts'
import { grant, onBucket } from './client.ts'
import { absent, type Request } from './linearizable.ts'

type BucketWork = (bucket: Bucket, local: LocalPeer, options: { signal: AbortSignal }) => Promise<void>

interface Write {
  key: string
  /** The value to store, or `absent` to delete the object. The default is a new value. */
  written?: string
  /** If given, the write succeeds only if the key has this value. */
  expected?: string
}

const bucketName = 'bucket'
const keys = ['a', 'a/b']
/** Two of three objects are small. */
const objectSizes = [300, 300, 35_000]
const refusal = new Error('the precondition failed')
const checkers = {
  durable: 'acknowledged objects are on a majority',
  readable: 'objects can be read through every member',
}

/** A step draws a number below 1, and takes the first action whose limit is above it. Otherwise it lists the bucket. */
const rollLimits = { race: 0.45, put: 0.75, delete: 0.85, get: 0.92 }
/** Passed to `#read` in place of a key, to list the bucket. */
const wholeBucket = undefined

/** The test value of an object. It is stored in the `extension` metadata, and at the start of the content. */
const valueIn = (object: ObjectInfo | undefined): string =>
  object ? Buffer.from(object.extension!).toString() : absent

export class BucketWorkload implements Workload {
  readonly #stage: Stage
  readonly #requests = new Set<Request>()
  /** By key, the last value that a client has read or written. */
  readonly #lastSeenValues = new Map<string, string>()
  #writeCount = 0

  constructor(stage: Stage) {
    this.#stage = stage
  }

  prepare(first: Peer): Promise<void> {
    return programOf(first).call(({ served }, options) => served.create(grant, bucketName, options))
  }

  step(awake: readonly Peer[]): void {
    const { random, storage } = this.#stage
    const servers = awake.filter((peer) => !storage.has(peer))
    if (servers.length === 0) return

    const roll = random.unit()
    const key = pick(random, keys)
    const peer = pick(random, servers)

    if (roll < rollLimits.race) {
      // Two conditional writes expect the same value.
      const expected = this.#lastSeenValues.get(key) ?? absent
      const rival = pick(random, servers)
      void this.#write(peer, { key, expected })
      void this.#write(rival, { key, expected })
    } else if (roll < rollLimits.put) void this.#write(peer, { key })
    else if (roll < rollLimits.delete) void this.#write(peer, { key, written: absent })
    else if (roll < rollLimits.get) void this.#read(peer, key)
    else void this.#read(peer, wholeBucket)
  }

  /** Reads and lists the keys through every member, and returns all requests of the run. */
  async readEverywhere(): Promise<Request[]> {
    const { ledger, judged, users } = this.#stage

    // One voter of two is not a majority. After the loss of the other, the manual tells the admin to run `recover`,
    // which must keep every object.
    const survivor = this.#lastVoter()
    if (survivor) {
      await users.call(survivor, 'recovers', (peer, options) => peer.recover({ ...options, acceptLoss: true }))
    }

    const reads = ledger.members().flatMap((peer) =>
      [wholeBucket, ...keys].map(async (key) => {
        const isRead = await this.#read(peer, key)
        judged.check(checkers.readable, isRead, `${peer.name} cannot read ${key ?? 'the bucket listing'}`)
      }),
    )
    await Promise.all(reads)
    return [...this.#requests]
  }

  /** The only member that still offers space, if the cluster has lost a member. */
  #lastVoter(): Peer | undefined {
    const voters = this.#stage.ledger.members().filter(({ capacity }) => capacity > 0)
    if (voters.length !== 1) return undefined

    const voter = voters[0]!
    const hasLostMember = programOf(voter).components.members.formerPeers().length > 0
    return hasLostMember ? voter : undefined
  }

  /** Writes through `peer`, and then reads the key through another member. */
  async #write(peer: Peer, write: Write): Promise<void> {
    const { key, expected } = write
    const written = write.written ?? this.#newValue()

    // For the linearizability check, a conditional write that succeeds has `found` the value that it expected.
    const { history, random, ledger } = this.#stage
    const request: Request = { key, found: expected, written, peer: peer.name, startMs: history.nowMs, endMs: Infinity }

    const condition = expected === undefined ? '' : ` if it is ${expected}`
    const send = this.#writingWork(peer, request, written)
    const isDone = await this.#runOnBucket(peer, `sets the object ${key} to ${written}${condition}`, 'write', send)

    const others = ledger.members().filter((other) => other !== peer && other.run?.program && !other.run.clock.asleep)
    if (isDone && others.length > 0) await this.#read(pick(random, others), key)
  }

  #newValue(): string {
    this.#writeCount++
    return `o${this.#writeCount}`
  }

  /** Returns the work that sends a write to the bucket, and logs its outcome in `request`. */
  #writingWork(peer: Peer, request: Request, written: string): BucketWork {
    const { history, random } = this.#stage
    const { key, found: expected } = request
    const bytes = Buffer.from(`${written} `.padEnd(pick(random, objectSizes), '.'))
    const check = (current: ObjectInfo | undefined): void => {
      if (expected !== undefined && valueIn(current) !== expected) throw refusal
    }

    return async (bucket, { served }, options) => {
      const isDeletion = written === absent
      await using content = isDeletion ? undefined : await served.ingestObject(bucket.folder, streamOf(bytes), options)
      const object = content && { content, mtimeMs: 0, extension: Buffer.from(written) }

      // Log the request first, because it may take effect even if no response arrives.
      this.#requests.add(request)
      const stored = await bucket.write({ key, object, check }).catch((error: unknown) => {
        this.#recordFailure(request, error)
        throw error
      })

      request.endMs = history.nowMs
      this.#lastSeenValues.set(key, written)
      if (stored && 'cid' in stored) this.#checkDurable(peer, stored)
    }
  }

  /**
   * Corrects the logged request after its write has failed. A refused write has only observed the key. Some errors mean
   * that nothing was written; after others the outcome is unknown, and the request stays as it is.
   */
  #recordFailure(request: Request, error: unknown): void {
    if (error === refusal) {
      // The request becomes a read which saw that the key did not have the expected value.
      request.notFound = request.found
      request.found = undefined
      request.written = undefined
      request.endMs = this.#stage.history.nowMs
      return
    }

    const code = codeOf(error)
    if (code === 'NO_ROOM' || code === 'COPIES_UNAVAILABLE') this.#requests.delete(request)
  }

  /**
   * Checks that an acknowledged object has reached a majority of its target number of copies, counting copies that
   * faults have destroyed since. The target is the `copies` setting, capped by the number of members that offer space
   * as far as `peer` knows.
   */
  #checkDurable(peer: Peer, object: ObjectInfo): void {
    const { ledger, judged } = this.#stage
    const program = programOf(peer)
    const { members } = program.components.circles.readable.membership.view()
    const withSpace = members.filter(({ capacity }) => capacity > 0)
    const target = Math.min(program.peer.settings.copies, withSpace.length)
    const majority = Math.floor(target / 2) + 1

    ledger.update()
    const holders = ledger.holdersOf(object.cid)
    const formerHolders = ledger.losersOf(object.cid)
    const copies = new Set([...holders, ...formerHolders]).size
    judged.check(checkers.durable, copies >= majority, `${valueIn(object)} was acknowledged with only ${copies} copies`)
  }

  /** Reads one object, or lists the bucket if `key` is `wholeBucket`. Returns true on success. */
  #read(peer: Peer, key: string | undefined): Promise<boolean> {
    const { history, judged } = this.#stage
    const startMs = history.nowMs
    const what = key ? `gets the object ${key}` : 'lists the bucket'
    const keysRead = key ? [key] : keys

    return this.#runOnBucket(peer, what, 'read', async (bucket, { served }, options) => {
      const query = { prefix: '', delimiter: '', after: '', limit: keys.length }
      const objects = key ? [(await bucket.head(key)) as ObjectInfo | undefined] : (await bucket.list(query)).items
      for (const readKey of keysRead) {
        const found = valueIn(objects.find((object) => object?.key === readKey))
        this.#requests.add({ key: readKey, found, peer: peer.name, startMs, endMs: history.nowMs })
        this.#lastSeenValues.set(readKey, found)
      }

      const [object] = objects
      if (!key || !object) return
      const chunks = await Array.fromAsync(served.read(bucket.folder, object.cid, options))
      const text = Buffer.concat(chunks).toString()
      const isRight = text.startsWith(`${valueIn(object)} `)
      judged.check(checkers.readable, isRight, `${peer.name} reads the wrong content for ${valueIn(object)}`)
    })
  }

  /** Opens the bucket on `peer` and runs `work`, as one operation of the history. Returns true on success. */
  #runOnBucket(peer: Peer, what: string, use: Use, work: BucketWork): Promise<boolean> {
    return this.#stage.users.run(peer, what, (program) =>
      onBucket(program, { bucket: bucketName, use }, (bucket, options) => work(bucket, program.peer, options)),
    )
  }
}

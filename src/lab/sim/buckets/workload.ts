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

const bucketName = 'bucket'
const keys = ['a', 'a/b']
const refusal = new Error('the precondition failed')
const checkers = {
  durable: 'acknowledged objects are on a majority',
  readable: 'objects can be read through every member',
}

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
    const found = this.#lastSeenValues.get(key) ?? absent

    if (roll < 0.45) {
      // Two conditional writes race.
      const rival = pick(random, servers)
      void this.#write(peer, { key, found })
      void this.#write(rival, { key, found })
    } else if (roll < 0.75) void this.#write(peer, { key })
    else if (roll < 0.85) void this.#write(peer, { key, written: absent })
    else if (roll < 0.92) void this.#read(peer, key)
    else void this.#read(peer, undefined)
  }

  /** Reads and lists the keys through every member, and returns all requests of the run. */
  async readEverywhere(): Promise<Request[]> {
    const { ledger, judged, users } = this.#stage

    // One voter of two is not a majority. After the loss of the other, the manual tells the admin to run `recover`,
    // which must keep every object.
    const [voter, ...others] = ledger.members().filter(({ capacity }) => capacity > 0)
    const isLastVoter = voter && others.length === 0 && programOf(voter).components.members.formerPeers().length > 0
    if (isLastVoter) {
      await users.call(voter, 'recovers', (peer, options) => peer.recover({ ...options, acceptLoss: true }))
    }

    const reads = ledger.members().flatMap((peer) =>
      [undefined, ...keys].map(async (key) => {
        const isRead = await this.#read(peer, key)
        judged.check(checkers.readable, isRead, `${peer.name} cannot read ${key ?? 'the bucket listing'}`)
      }),
    )
    await Promise.all(reads)
    return [...this.#requests]
  }

  /**
   * Sets `key` to `written`, which defaults to a new value; `absent` deletes the object. If `found` is given, the write
   * is conditional on the key having that value. Afterwards, reads the key through another member.
   */
  async #write(peer: Peer, given: Pick<Request, 'key' | 'found' | 'written'>): Promise<void> {
    const { history, random, ledger } = this.#stage
    const { key, found, written = `o${++this.#writeCount}` } = given
    const request: Request = { key, found, written, peer: peer.name, startMs: history.nowMs, endMs: Infinity }
    const bytes = Buffer.from(`${written} `.padEnd(pick(random, [300, 300, 35_000]), '.'))
    const check = (current: ObjectInfo | undefined): void => {
      if (found !== undefined && valueIn(current) !== found) throw refusal
    }

    const send: BucketWork = async (bucket, { served }, options) => {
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

    const condition = found === undefined ? '' : ` if it is ${found}`
    const isDone = await this.#use(peer, `sets the object ${key} to ${written}${condition}`, 'write', send)

    const others = ledger.members().filter((other) => other !== peer && other.run?.program && !other.run.clock.asleep)
    if (isDone && others.length > 0) await this.#read(pick(random, others), key)
  }

  /**
   * Corrects the logged request after its write has failed. A refused write has only observed the key. Some errors mean
   * that nothing was written; after others the outcome is unknown, and the request stays as it is.
   */
  #recordFailure(request: Request, error: unknown): void {
    if (error === refusal) {
      const endMs = this.#stage.history.nowMs
      Object.assign(request, { found: undefined, written: undefined, notFound: request.found, endMs })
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
    const copies = new Set([...ledger.holdersOf(object.cid), ...ledger.losersOf(object.cid)]).size
    judged.check(checkers.durable, copies >= majority, `${valueIn(object)} was acknowledged with only ${copies} copies`)
  }

  /** Reads one object, or lists the bucket if `key` is undefined. Returns true on success. */
  #read(peer: Peer, key: string | undefined): Promise<boolean> {
    const { history, judged } = this.#stage
    const startMs = history.nowMs
    const what = key ? `gets the object ${key}` : 'lists the bucket'
    const keysRead = key ? [key] : keys

    return this.#use(peer, what, 'read', async (bucket, { served }, options) => {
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
  #use(peer: Peer, what: string, use: Use, work: BucketWork): Promise<boolean> {
    return this.#stage.users.run(peer, what, (program) =>
      onBucket(program, { bucket: bucketName, use }, (bucket, options) => work(bucket, program.peer, options)),
    )
  }
}

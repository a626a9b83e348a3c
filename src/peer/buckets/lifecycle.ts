// Carries out the lifecycle rules of the buckets that this machine has served, once a day and after the rules have
// changed. Each deletion is decided again within its commit, so several machines can do this at once.
import { Breaks } from '../../base/breaks.ts'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { dayMs } from '../../base/quantities.ts'
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import type { LifecycleRule } from '../../folders/bucket/formats.ts'
import { firstOf, KeyVersions } from '../../folders/bucket/key-versions.ts'
import { expiryOf, uploadExpiryOf } from '../../folders/bucket/lifecycle.ts'
import { bucketLimits } from '../../folders/bucket/limits.ts'
import { type LockContext, protectionOf, type Span, unannotated } from '../../folders/bucket/lock-rules.ts'
import type { KeyVersion } from '../../folders/bucket/version-type.ts'
import type { Change } from '../../folders/commits/changes.ts'
import { commitLimits } from '../../folders/commits/limits.ts'
import { isRulesPath } from '../../folders/ignore/protection.ts'
import type { State } from '../../folders/map/types.ts'
import { mergeKeys } from '../../folders/objects/listing.ts'
import type { ObjectFolders } from '../../folders/objects/object-folders.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { rulesOf } from './bucket-reads.ts'
import type { Uploads } from './uploads.ts'

interface LifecycleDeps {
  objects: () => ObjectFolders | undefined
  uploads: Uploads
  clock: Clock
  log: Log
}

/** The last pass over a bucket. No version in its `state` expires before `nextMs`. */
interface Pass {
  rules: readonly LifecycleRule[]
  state: State
  day: number
  nextMs: number
}

export class Lifecycle implements Worker {
  readonly name = 'lifecycle of buckets'
  readonly #deps: LifecycleDeps
  readonly #passes = new WeakMap<OpenFolder, Pass>()

  constructor(deps: LifecycleDeps) {
    this.#deps = deps
  }

  status(): string {
    return 'deletes data that has expired under the lifecycle rules of buckets'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const objects = this.#deps.objects()
    for (const folder of objects?.indexed() ?? []) {
      const isWritable = folder.access === 'write' && folder.options.mode === 'both' && !folder.options.isPaused
      if (!isWritable) continue

      await this.#check(objects!, folder, signal).catch((error: unknown) => {
        signal.throwIfAborted()
        this.#deps.log.debug(
          `the lifecycle rules of '${folder.options.name}' cannot be applied yet: ${sentenceOf(error)}`,
        )
      })
    }

    return whileActive(bucketLimits.lifecycleCheckMs)
  }

  async #check(objects: ObjectFolders, folder: OpenFolder, signal: AbortSignal): Promise<void> {
    const { uploads } = this.#deps
    const { nodes, state } = folder.state
    const rules = await rulesOf(nodes, state)
    const lastPass = this.#passes.get(folder)
    const lockContext = objects.lockContext()
    if (!rules.some(({ isEnabled }) => isEnabled)) return

    for (const upload of uploads.list(folder)) {
      const expiry = uploadExpiryOf(rules, upload)
      if (expiry && lockContext.hasPassed(expiry)) await uploads.abort(upload)
    }

    // New rules always get a pass. Otherwise there is at most one a day, and none if nothing can have expired.
    const day = Math.floor(lockContext.nowMs / dayMs)
    if (lastPass?.rules === rules) {
      const isNothingDue = lastPass.state === state && lockContext.nowMs < lastPass.nextMs
      if (lastPass.day === day || isNothingDue) return
    }

    // Catch up with the commits of other machines before deciding what has expired.
    await objects.committerOf(folder).view.sync(signal)
    const nextMs = await this.#expireAll(objects, folder, signal)
    this.#passes.set(folder, { rules, state, day, nextMs })
  }

  /** Deletes all expired versions in the bucket, and returns when the next one expires. */
  async #expireAll(objects: ObjectFolders, folder: OpenFolder, signal: AbortSignal): Promise<number> {
    const index = objects.indexOf(folder)
    const breaks = new Breaks(this.#deps.clock)
    const expirer = new KeyExpirer(objects, folder, signal)

    await index.update({ signal })

    let fromKey = Buffer.alloc(0)
    while (true) {
      const keys = mergeKeys(index.from('live', fromKey), index.from('versioned', fromKey))
        .take(commitLimits.changesMax)
        .toArray()
      if (keys.length === 0) return expirer.nextMs

      await Promise.all(keys.map(({ key }) => expirer.expire(key)))
      // Appending a zero byte gives the smallest key after the last one of this batch.
      fromKey = Buffer.concat([keys.at(-1)!.bytes, Buffer.of(0)])
      await breaks.due({ signal })
    }
  }
}

/** Deletes the expired versions of keys during one pass over a bucket. */
class KeyExpirer {
  /** The earliest time at which a version that was seen and kept may expire. */
  nextMs = Number.POSITIVE_INFINITY
  readonly #objects: ObjectFolders
  readonly #folder: OpenFolder
  readonly #nodes: OpenFolder['state']['nodes']
  readonly #signal: AbortSignal

  constructor(objects: ObjectFolders, folder: OpenFolder, signal: AbortSignal) {
    this.#objects = objects
    this.#folder = folder
    this.#nodes = folder.state.nodes
    this.#signal = signal
  }

  /** One commit deletes a limited number of versions, so this repeats until none is due or a commit changes nothing. */
  async expire(key: string): Promise<void> {
    let state = this.#folder.state.state

    while (true) {
      const puts = await this.#plan(state, key)
      if (puts.length === 0) return

      const change: Change = { key, content: undefined, decide: (base) => this.#plan(base, key) }
      const after = await this.#objects.committerOf(this.#folder).commit(change, this.#signal)
      if (after === state) return
      state = after
    }
  }

  /** Returns the changes that expire the key's due versions, and lowers `nextMs` for those that are due later. */
  async #plan(state: State, key: string): ReturnType<Change['decide']> {
    const versions = await KeyVersions.of(this.#nodes, state, key)
    const lockContext = this.#objects.lockContext()
    const { due, laterMs } = await dueIn(versions, await rulesOf(this.#nodes, state), lockContext)
    this.nextMs = Math.min(this.nextMs, laterMs)

    // `current` is the latest version, unless that is a delete marker.
    const isCurrentDue = due[0] && due[0].id === versions.current?.id
    // Adding no content deletes the key, as a DELETE request without a version does.
    if (isCurrentDue) return await versions.add(undefined, unannotated, lockContext.nowMs)
    return await versions.remove(...due)
  }
}

/**
 * Returns the expired versions of a key to delete in one commit, newest first. `laterMs` is the earliest time at which
 * one of the skipped versions may become due.
 */
async function dueIn(
  versions: KeyVersions,
  rules: readonly LifecycleRule[],
  lockContext: LockContext,
): Promise<{ due: KeyVersion[]; laterMs: number }> {
  const found = { due: [] as KeyVersion[], laterMs: Number.POSITIVE_INFINITY }
  const { latest, place, key } = versions
  if (!latest) return found

  const isIgnoreFile = isRulesPath(place.names)
  const isTooLongForS3 = Buffer.byteLength(key) > bucketLimits.keyBytesMax
  if (isIgnoreFile || isTooLongForS3) return found

  const olderVersions = versions.all(latest.id)
  const isOnlyVersion = !(await firstOf(olderVersions))

  // A version's rank is the number of newer ones.
  let rank = 0
  for await (const version of versions.all()) {
    const isNewest = rank === 0
    const expiry = expiryOf(rules, { ...version, sizeBytes: version.content.sizeBytes, rank, isOnlyVersion })
    rank++
    if (!expiry) continue

    if (!mayExpire(version, { expiry, latest }, lockContext)) {
      const retainedUntilMs = isNewest ? 0 : (version.retention?.untilMs ?? 0)
      const dueMs = Math.max(expiry.untilMs, retainedUntilMs)
      found.laterMs = Math.min(found.laterMs, dueMs)
      continue
    }

    found.due.push(version)
    if (found.due.length >= bucketLimits.expiredTogether) break
  }

  return found
}

function mayExpire(
  version: KeyVersion,
  { expiry, latest }: { expiry: Span; latest: KeyVersion },
  lockContext: LockContext,
): boolean {
  if (!lockContext.hasPassed(expiry)) return false

  // Locks protect only the older versions. Expiring the latest one just adds a delete marker, which a lock allows.
  if (version.id === latest.id) return true
  return protectionOf(version, lockContext) === undefined
}

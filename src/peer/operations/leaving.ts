// The steps of `leave` around the handoff: sharing pending changes, handing over access keys and pending releases, and
// waiting for multipart uploads.
import type { Left } from '../../api/cluster.ts'
import type { EndingUpload } from '../../api/pins.ts'
import { sleep } from '../../base/clock.ts'
import { acceptPartial, requireConclusive } from '../../core/inconclusive.ts'
import type { Reporting } from '../../core/progress.ts'
import { times } from '../../core/times.ts'
import { counted, formatTime } from '../../core/units.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import type { AccessKeys } from '../access-keys/access-keys.ts'
import { type Uploads, uploadLimits } from '../buckets/uploads.ts'
import { type BarrierDeps, publishPending } from '../findings/barrier.ts'
import { handOverReleases, type PendingReleases } from '../ground/pins/replace/handover.ts'
import { handOverKey } from '../node/key-handover.ts'
import type { OnlineLifecycle } from '../node/online-lifecycle.ts'

interface LeavingDeps extends BarrierDeps, PendingReleases {
  lifecycle: OnlineLifecycle
  keys: AccessKeys
  uploads: Uploads
}

interface LeavingOptions extends Reporting {
  keepKeys?: boolean | undefined
  signal: AbortSignal
}

export async function leave(deps: LeavingDeps, options: LeavingOptions): Promise<Left> {
  const steps = new LeavingSteps(deps, options)

  const left = await deps.lifecycle.leave({
    onProgress: options.onProgress,
    prepare: (signal) => steps.prepare(signal),
    awaitWrites: (signal) => steps.awaitWrites(signal),
    signal: options.signal,
  })

  return { ...left, ...steps.details }
}

class LeavingSteps {
  /** What the steps have found that the user has to be told. */
  readonly details: Partial<Left> = {}
  readonly #deps: LeavingDeps
  readonly #options: LeavingOptions
  /** The deadline that all calls of `awaitWrites` share. The first call sets it. */
  #uploadsUntilMs: number | undefined

  constructor(deps: LeavingDeps, options: LeavingOptions) {
    this.#deps = deps
    this.#options = options
  }

  /** Runs before the handoff. Publishes pending changes, and hands over the access keys that are to be kept. */
  async prepare(signal: AbortSignal): Promise<void> {
    const { components, keyHandovers } = this.#deps.lifecycle.need()
    await this.#publish(signal)

    const ownKeys = await this.#deps.keys.endingWith(components.members.self, { signal })
    const keptKeys = this.#options.keepKeys ? requireConclusive(ownKeys).filter(({ mayBeKept }) => mayBeKept) : []
    for (const key of keptKeys) await handOverKey(components, keyHandovers, key, { signal })

    const endingKeys = acceptPartial(ownKeys).filter((key) => !keptKeys.includes(key))
    if (keptKeys.length > 0) this.details.keptKeys = keptKeys.map(({ name }) => name)
    if (endingKeys.length > 0) this.details.endingKeys = endingKeys

    const unreleased = await handOverReleases(this.#deps, this.#deps.lifecycle.need(), { signal })
    if (unreleased.length > 0) this.details.unreleased = unreleased
  }

  /** Runs after each handoff. True if it has waited for uploads, whose data then needs another handoff. */
  async awaitWrites(signal: AbortSignal): Promise<boolean> {
    const { lifecycle, uploads, clock } = this.#deps
    const { onProgress } = this.#options

    this.#uploadsUntilMs ??= clock.monotonicMs() + uploadLimits.leaveWaitMs
    const hasWaited = await awaitUploads(this.#deps, this.#uploadsUntilMs, { onProgress, signal })

    if (hasWaited) await this.#publish(signal)
    else Object.assign(this.details, uploadsEnding(uploads, lifecycle.need().folders))
    return hasWaited
  }

  async #publish(signal: AbortSignal): Promise<void> {
    const { folders } = this.#deps.lifecycle.need()
    const { onProgress } = this.#options
    const unshared = await publishPending(this.#deps, folders, { insists: true, onProgress, signal })

    if (unshared.length > 0) this.details.unshared = unshared
    else delete this.details.unshared
  }
}

/** Waits until no upload is active, or until `untilMs`. False if that took no waiting. */
async function awaitUploads(
  { uploads, clock }: LeavingDeps,
  untilMs: number,
  { onProgress, signal }: LeavingOptions,
): Promise<boolean> {
  let hasWaited = false

  while (clock.monotonicMs() < untilMs) {
    const active = uploads.multipart().filter((upload) => uploads.isActive(upload))
    if (active.length === 0) break

    const note = `for ${counted(active.length, 'active S3 upload')}, at most ${formatTime(untilMs - clock.monotonicMs())}`
    onProgress?.({ phase: 'waiting', done: 0, unit: 'files', note })
    await sleep(clock, times.drainPollMs, signal)
    hasWaited = true
  }

  return hasWaited
}

/** The multipart uploads that would end if this machine left now. */
export function uploadsEnding(uploads: Uploads, folders: AllFolders | undefined): Pick<Left, 'endingUploads'> {
  const open = folders?.all() ?? []
  const endingUploads = uploads.multipart().map((upload): EndingUpload => {
    const folder = open.find(({ ids }) => ids.includes(upload.folder))
    const names = folder && !folder.isPrivate && { bucket: folder.options.name, key: upload.key }

    return { id: upload.id, ...names, active: uploads.isActive(upload) }
  })

  return endingUploads.length > 0 ? { endingUploads } : {}
}

// The steps of `leave` around the handoff: sharing pending changes, naming or handing over access keys, and waiting for
// multipart uploads.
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
import { handOverKey } from '../node/key-handover.ts'
import type { OnlineLifecycle } from '../node/online-lifecycle.ts'
import { type BarrierDeps, publishPending } from './barrier.ts'

interface LeavingDeps extends BarrierDeps {
  lifecycle: OnlineLifecycle
  keys: AccessKeys
  uploads: Uploads
}

interface LeavingOptions extends Reporting {
  keepKeys?: boolean | undefined
  signal: AbortSignal
}

export async function leave(deps: LeavingDeps, { keepKeys, onProgress, signal }: LeavingOptions): Promise<Left> {
  const { lifecycle, keys, uploads, clock } = deps

  // `lifecycle.leave` calls `prepare` and `awaitWrites`. They collect in `details` what the user has to be told.
  const details: Partial<Left> = {}

  const publish = async (signal: AbortSignal): Promise<void> => {
    const { folders } = lifecycle.need()
    const unshared = await publishPending(deps, folders, { insists: true, onProgress, signal })
    if (unshared.length > 0) details.unshared = unshared
    else delete details.unshared
  }

  const prepare = async (signal: AbortSignal): Promise<void> => {
    const { components, keyHandovers } = lifecycle.need()
    await publish(signal)

    const keysOfThisMachine = await keys.endingWith(components.members.self, { signal })
    const keptKeys = keepKeys ? requireConclusive(keysOfThisMachine).filter(({ mayBeKept }) => mayBeKept) : []
    for (const key of keptKeys) await handOverKey(components, keyHandovers, key, { signal })

    const endingKeys = acceptPartial(keysOfThisMachine).filter((key) => !keptKeys.includes(key))
    if (keptKeys.length > 0) details.keptKeys = keptKeys.map(({ name }) => name)
    if (endingKeys.length > 0) details.endingKeys = endingKeys
  }

  // All calls of `awaitWrites` share one deadline. It returns true if it waited, so that new data may have arrived.
  let untilMs: number | undefined
  const awaitWrites = async (signal: AbortSignal): Promise<boolean> => {
    untilMs ??= clock.monotonicMs() + uploadLimits.leaveWaitMs
    const hasWaited = await awaitUploads(deps, untilMs, { onProgress, signal })

    if (hasWaited) await publish(signal)
    else Object.assign(details, uploadsEnding(uploads, lifecycle.need().folders))
    return hasWaited
  }

  const left = await lifecycle.leave({ onProgress, prepare, awaitWrites, signal })
  return { ...left, ...details }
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

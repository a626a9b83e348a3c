// The operation `set`, which changes a folder's settings. `folders.get` and `folders.need` find a folder that is open
// here; `need` throws if there is none. `folders.attach` opens one without a directory.
import type { PeerFolders } from '../../../api/operations.ts'
import { readPolicies, setReadPolicy } from '../../../folders/objects/read-policy.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { requireChoice, requireFlag } from '../../ground/folders/arguments.ts'
import { requireBudget } from '../../ground/folders/space.ts'
import { withDirectory as requireDirectory } from './local-options.ts'
import { makePrivate, requireConversionOptions } from './make-private.ts'
import type { FolderMethodDeps } from './method-deps.ts'
import { relocateIfAsked } from './relocate.ts'
import { invalidKeepMs, retentionPeriod, validKeepMs } from './retention.ts'
import { requireSchedule, scheduleIfAsked } from './snapshot-schedule.ts'

type SetRequest = NonNullable<Parameters<PeerFolders['set']>[1]>
type Settings = Pick<SetRequest, 'keepMs' | 'historyMax' | 'lean' | 'path' | 'keepMonthly' | 'keepYearly' | 'reads'>

/** `set` first converts the folder to a private one if that is asked for, and then changes its settings. */
export function folderSet(deps: FolderMethodDeps): PeerFolders['set'] {
  const { operations, needFolders } = deps

  return (name, { keepMs, historyMax, lean, path, keepMonthly, keepYearly, reads, ...options } = {}) =>
    operations.run(options, async (signal) => {
      const folders = needFolders()
      const settings = { keepMs, historyMax, lean, path, keepMonthly, keepYearly, reads }
      requireValidSet(settings, options)

      const conversion = options.private && (await makePrivate(deps, name, { ...options, signal }))
      if (conversion && !changesAny(settings)) {
        // `isKnown` says that this machine's state is enough, so the other machines are not asked.
        using handle = await folders.read(name, signal, { isKnown: async () => true })
        return {
          name,
          ...retentionPeriod(handle.folder.retention.keepMs),
          private: handle.folder.isPrivate,
          conversion,
        }
      }

      const applied = await applySettings(deps, { folders, name, settings }, { ...options, signal })
      return conversion ? { ...applied, private: true, conversion } : applied
    })
}

function changesAny({ keepMs, historyMax, lean, path, keepMonthly, keepYearly, reads }: Settings): boolean {
  const otherSetting = historyMax ?? lean ?? path ?? keepMonthly ?? keepYearly ?? reads
  return keepMs !== undefined || otherSetting !== undefined
}

function requireValidSet(settings: Settings, options: SetRequest): void {
  const { keepMs, historyMax, lean, keepMonthly, keepYearly, reads } = settings
  requireFlag('lean', lean)
  requireSchedule({ keepMonthly, keepYearly })
  requireBudget(historyMax)
  if (reads !== undefined) requireChoice('reads', reads, readPolicies)

  // A request must change something. The error names `keepMs`, as if that setting were missing.
  const isEmpty = !changesAny(settings) && options.private === undefined
  if (isEmpty) throw invalidKeepMs()
  if (keepMs !== undefined) validKeepMs(keepMs)

  requireConversionOptions(options, { isAlone: !changesAny(settings) })
}

async function applySettings(
  deps: FolderMethodDeps,
  { folders, name, settings }: { folders: AllFolders; name: string; settings: Settings },
  options: SetRequest & { signal: AbortSignal },
): ReturnType<PeerFolders['set']> {
  const { keepMs, historyMax, lean, path, keepMonthly, keepYearly, reads } = settings
  const { signal } = options

  const schedule = await scheduleIfAsked(folders, name, { keepMonthly, keepYearly, signal })
  const directory = await relocateIfAsked(deps, name, path, options)
  if (lean !== undefined) {
    // A lean folder is kept only as the files in its directory. `isShort` would mean that a full disk made it lean.
    requireDirectory(folders.need(name))
    await folders.configure(name, { lean, isShort: false }, { signal })
  }

  const changesRetention = (keepMs ?? historyMax) !== undefined
  const change = { keepMs, historyMaxBytes: historyMax }
  const newRetention = changesRetention ? await folders.setRetention(name, change, { signal }) : undefined
  if (reads) await setReadPolicy(await folders.attach(name, signal), reads, { signal })

  // For a folder that is not open here, the period is known only if it was just set. Otherwise `validKeepMs` throws.
  const folder = folders.get(name)
  const retention = folder
    ? retentionPeriod(folder.retention.keepMs)
    : retentionPeriod(validKeepMs(newRetention?.keepMs))

  return {
    name,
    ...retention,
    ...(newRetention?.historyMaxBytes && { historyMax: newRetention.historyMaxBytes }),
    ...schedule,
    ...(lean !== undefined && { lean }),
    ...(reads && { reads }),
    ...(directory && { directory }),
  }
}

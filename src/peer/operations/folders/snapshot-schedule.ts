// Checks and sets how many monthly and yearly snapshots a folder keeps.
// Setting the schedule also takes the snapshots that are due.
import type { FolderInfo } from '../../../api/folders.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { snapshotLimits } from '../../../folders/snapshots/limits.ts'
import { NodeError } from '../../home/errors.ts'
import { catchUp } from './take-snapshot.ts'

type Schedule = Pick<FolderInfo, 'keepMonthly' | 'keepYearly'>

/** Throws REQUEST_INVALID. */
export function requireSchedule({ keepMonthly, keepYearly }: Schedule): void {
  requireSnapshotCount('monthly', keepMonthly, snapshotLimits.monthlyMax)
  requireSnapshotCount('yearly', keepYearly, snapshotLimits.yearlyMax)
}

function requireSnapshotCount(period: string, count: number | undefined, most: number): void {
  if (count === undefined) return
  if (Number.isInteger(count) && count >= 0 && count <= most) return

  throw new NodeError('REQUEST_INVALID', `the number of ${period} snapshots must be a whole number from 0 to ${most}`)
}

/**
 * Sets how many monthly and yearly snapshots are kept, if either number is given, and returns the new schedule. Throws
 * ROLE_REFUSED.
 */
export async function scheduleIfAsked(
  folders: AllFolders,
  name: string,
  { keepMonthly, keepYearly, signal }: Schedule & { signal: AbortSignal },
): Promise<Schedule> {
  const isAsked = (keepMonthly ?? keepYearly) !== undefined
  if (!isAsked) return {}

  await catchUp(folders, name, signal)

  return await folders.write(name, signal, async (folder) => {
    const { snapshots, upkeep } = folder.kept
    await snapshots.setSchedule(
      { monthly: keepMonthly, yearly: keepYearly },
      { signal, publish: () => folder.publish() },
    )

    await snapshots.takeDue({ signal })
    await upkeep.expire(signal)
    return { keepMonthly: snapshots.schedule?.monthly ?? 0, keepYearly: snapshots.schedule?.yearly ?? 0 }
  })
}

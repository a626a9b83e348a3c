// The default that follows a home's disks: unless `capacity` is set, a machine with added disks offers what they can hold.
import type { Config } from './config.ts'

export function withDiskDefaults(
  settings: Partial<Config>,
  disks: { offeredBytes: number | undefined },
): Partial<Config> {
  return disks.offeredBytes ? { capacity: disks.offeredBytes, ...settings } : settings
}

// Derives the default `capacity` from the disks: unless it is set, a machine with added disks offers their size.
import type { Config } from './config.ts'

export function withDiskDefaults(
  settings: Partial<Config>,
  disks: { offeredBytes: number | undefined },
): Partial<Config> {
  return disks.offeredBytes ? { capacity: disks.offeredBytes, ...settings } : settings
}

// Says which catalogs this release can open: the versions of their format, and the limits of the system. A catalog's
// version is raised only once it uses a feature, so that an older potluck can open it until then.

import { platform } from '../../base/platform.ts'
import { StoreError } from './errors.ts'

export const catalogVersions = {
  /**
   * Version 2 added clones; version 3 added metadata-only roots, loss records and locations. Catalogs of earlier versions
   * are opened in place.
   */
  base: 3,
  /** A disk has been added to the store. */
  withDisks: 4,
  /** A table has a stored summary, which an older potluck would leave stale. */
  withSummaries: 6,
} as const
const newestVersion = catalogVersions.withSummaries

export function requireKnownVersion(version: number, directory: string): void {
  if (version > newestVersion)
    throw new StoreError(
      'HOME_TOO_NEW',
      `${directory} was written by a newer potluck; upgrade potluck to that version or later`,
    )
}

/** Throws on a 32-bit system or for an overlong path, either of which would otherwise look like a damaged catalog. */
export function requireSupported(home: string): void {
  if (!/64|s390x/.test(process.arch))
    throw new StoreError('STORE_FAILED', `potluck needs a 64-bit Node.js; this one is for ${process.arch}`)

  const lengthMax = platform.nativePathMax - '/catalog/data.mdb'.length
  if (home.length > lengthMax)
    throw new StoreError(
      'STORE_FAILED',
      `the path of potluck's home directory is limited to ${lengthMax} characters on this system: ${home}`,
    )
}

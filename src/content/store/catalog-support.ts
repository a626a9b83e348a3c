// Says which catalogs this release can open: the version of their format, and the limits of the system.

import { platform } from '../../base/platform.ts'
import { StoreError } from './errors.ts'

/**
 * Catalogs of earlier versions are opened in place, and get this one with their first change. Raise it when an older
 * potluck would misread a home directory, or ignore a restriction that is stored there.
 */
export const catalogVersion = 8

export function requireKnownVersion(version: number, directory: string): void {
  if (version > catalogVersion)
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

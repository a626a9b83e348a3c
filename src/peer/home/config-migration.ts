// Converts a config.json in Windows-1252, which releases up to 0.7.0 accepted, so that an unattended peer starts after
// the upgrade. Later, such a file is refused, because Windows-1252 cannot be told from similar code pages.
import { isUtf8 } from 'node:buffer'
import { readFile } from 'node:fs/promises'
import { useFallback } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import type { Store } from '../../content/store/open.ts'
import type { Home } from './home.ts'

/** The catalog version of the first release that refuses Windows-1252. */
const strictCatalogVersion = 7

interface MigrationDeps {
  home: Home
  store: Pick<Store, 'catalogVersionAtOpen'>
  log: Log
}

/** The caller must hold the lock of the home directory. Throws HOME_INVALID if the file cannot be replaced. */
export async function convertConfigToUtf8({ home, store, log }: MigrationDeps): Promise<void> {
  if (store.catalogVersionAtOpen >= strictCatalogVersion) return

  // Reading the settings reports a file that is unreadable, or that is left as it is here. UTF-16 has zero bytes.
  const bytes = await readFile(home.at('config.json')).catch(useFallback)
  if (!bytes || isUtf8(bytes) || bytes.includes(0)) return

  // Latin-1 keeps each byte as one character. Lines that another program has written may be in UTF-8 already.
  const lines = bytes.toString('latin1').split('\n').map(decodeLine)
  if (lines.includes(undefined)) return

  await home.writeConfig(lines.join('\n'))
  log.warn('config.json was converted from Windows-1252 to UTF-8; check the settings that have accented letters')
}

/** Undefined for four non-ASCII bytes in a row, which are usual in Cyrillic, Greek and East Asian code pages. */
function decodeLine(latin1: string): string | undefined {
  const bytes = Buffer.from(latin1, 'latin1')
  if (isUtf8(bytes)) return bytes.toString()

  return /[\x80-\xff]{4}/.test(latin1) ? undefined : new TextDecoder('windows-1252').decode(bytes)
}

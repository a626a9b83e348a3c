// The version of this program. It is read from package.json, which has the same relative path in the source tree and in
// the published package.
import { readFileSync } from 'node:fs'

const manifest = new URL('../../../package.json', import.meta.url)

export const version = (JSON.parse(readFileSync(manifest, 'utf8')) as { version: string }).version

export function isOlderVersion(given: string, than: string): boolean {
  return given.localeCompare(than, 'en', { numeric: true }) < 0
}

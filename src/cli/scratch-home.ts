// A temporary empty home directory, so that a command that only reads can answer without creating a home directory at a
// mistyped path.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Home } from '../peer/home/home.ts'

export function scratchHome(): Disposable & { home: Home } {
  const path = mkdtempSync(join(tmpdir(), 'potluck-empty-'))
  return { home: new Home(path), [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true }) }
}

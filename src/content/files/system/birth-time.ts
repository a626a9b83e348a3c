// Checks whether a file's reported birth (creation) time is real. On Linux without `statx`, Node.js reports the change
// time instead, which every write updates.

import { statSync } from 'node:fs'
import { platform } from '../../../base/platform.ts'

interface Times {
  birthtimeMs: number | bigint
  ctimeMs: number | bigint
}

export function hasBirthTime({ birthtimeMs, ctimeMs }: Times): boolean {
  return Number(birthtimeMs) !== 0 && (birthtimeMs !== ctimeMs || !isSubstituted())
}

/**
 * True if Node.js reports change times as birth times. It tests procfs, which has no birth times. The result is not
 * cached, because libuv stops using `statx` the first time that call is refused.
 */
function isSubstituted(): boolean {
  if (!platform.hasLinuxCalls) return false
  const { birthtimeMs, ctimeMs } = statSync('/proc/self', { throwIfNoEntry: false }) ?? statSync('/')
  return birthtimeMs === ctimeMs
}

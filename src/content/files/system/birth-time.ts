// Whether a birth time is real. On a Linux without `statx`, Node.js reports the change time in its place, which moves with every write.

import { statSync } from 'node:fs'
import { platform } from '../../../base/platform.ts'

interface Times {
  birthtimeMs: number | bigint
  ctimeMs: number | bigint
}

export function hasBirthTime({ birthtimeMs, ctimeMs }: Times): boolean {
  return Number(birthtimeMs) !== 0 && (birthtimeMs !== ctimeMs || !isSubstituted())
}

/** procfs has no birth times, so any that it shows is a substitute. Not cached: libuv gives up `statx` the first time it is refused. */
function isSubstituted(): boolean {
  if (!platform.hasLinuxCalls) return false
  const { birthtimeMs, ctimeMs } = statSync('/proc/self', { throwIfNoEntry: false }) ?? statSync('/')
  return birthtimeMs === ctimeMs
}

// The results of single checks. Each feature checks itself with these, and `doctor` lists all the results. A check
// that fails says what to do.
import type { CheckResult } from '../../api/peer.ts'

export function passedCheck(check: string, message: string): CheckResult {
  return { check, ok: true, message }
}

export function failedCheck(check: string, message: string, mend: string): CheckResult {
  return { check, ok: false, message, mend }
}

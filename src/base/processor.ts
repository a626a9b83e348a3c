// Detects AES instructions by reading /proc/cpuinfo. Every Mac is assumed to have them. The result is cached.
import { readFileSync } from 'node:fs'
import { platform } from './platform.ts'

let hasAes: boolean | undefined

/**
 * True if the processor has AES instructions; false if it lacks them or that is unknown. Without them AES is slower
 * than ChaCha20, and its timing may depend on the key.
 */
export function hasAesInstructions(): boolean {
  try {
    hasAes ??=
      platform.name === 'darwin' || /^(flags|Features)\s*:.* aes\b/m.test(readFileSync('/proc/cpuinfo', 'utf8'))
  } catch {
    hasAes = false
  }
  return hasAes
}

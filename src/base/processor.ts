// Detects AES instructions by reading /proc/cpuinfo. Every Mac is assumed to have them. The result is cached.
import { readFileSync } from 'node:fs'
import { platform } from './platform.ts'

/** The processor's features are on the line `flags` on x86, and `Features` on ARM. */
const aesFlag = /^(flags|Features)\s*:.* aes\b/m

let hasAes: boolean | undefined

/**
 * True if the processor has AES instructions; false if it lacks them or that is unknown. Without them AES is slower
 * than ChaCha20, and its timing may depend on the key.
 */
export function hasAesInstructions(): boolean {
  try {
    hasAes ??= platform.name === 'darwin' || aesFlag.test(readFileSync('/proc/cpuinfo', 'utf8'))
  } catch {
    hasAes = false
  }
  return hasAes
}

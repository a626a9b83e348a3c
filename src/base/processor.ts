// What this machine's processor can do, as far as the system tells.
// The answer is read once.
import { readFileSync } from 'node:fs'
import { platform } from './platform.ts'

let hasAes: boolean | undefined

/** Without them AES is slower than ChaCha20, and its timing may depend on the key. False where the system does not tell. */
export function hasAesInstructions(): boolean {
  try {
    hasAes ??=
      platform.name === 'darwin' || /^(flags|Features)\s*:.* aes\b/m.test(readFileSync('/proc/cpuinfo', 'utf8'))
  } catch {
    hasAes = false
  }
  return hasAes
}

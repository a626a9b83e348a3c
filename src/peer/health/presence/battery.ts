// Whether this machine has a built-in battery. The battery of a mouse or an uninterruptible power supply does not
// count.
import { execFile } from 'node:child_process'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { platform } from '../../../base/platform.ts'

/** False where a battery cannot be detected, as on Windows. */
export async function hasBattery(supplies = '/sys/class/power_supply'): Promise<boolean> {
  if (platform.name === 'darwin')
    return await new Promise((resolve) => {
      execFile('/usr/bin/pmset', ['-g', 'batt'], { timeout: 2_000 }, (_, said) =>
        resolve(said.includes('InternalBattery')),
      )
    })
  for (const name of await readdir(supplies).catch(() => [])) {
    const read = (file: string): Promise<string> => readFile(join(supplies, name, file), 'utf8').catch(() => '')
    if ((await read('type')).trim() === 'Battery' && (await read('scope')).trim() !== 'Device') return true
  }
  return false
}

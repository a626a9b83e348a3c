// Whether this machine has a built-in battery. The battery of a mouse or an uninterruptible power supply does not
// count.
import { execFile } from 'node:child_process'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { platform } from '../../../base/platform.ts'

/** False where a battery cannot be detected, as on Windows. */
export async function hasBattery(supplies = '/sys/class/power_supply'): Promise<boolean> {
  if (platform.name === 'darwin') return await hasMacBattery()

  const names = await readdir(supplies).catch(() => [])
  for (const name of names) {
    const read = (file: string): Promise<string> => readFile(join(supplies, name, file), 'utf8').catch(() => '')

    const type = await read('type')
    if (type.trim() !== 'Battery') continue

    const scope = await read('scope')
    if (scope.trim() !== 'Device') return true
  }
  return false
}

function hasMacBattery(): Promise<boolean> {
  return new Promise((resolve) => {
    execFile('/usr/bin/pmset', ['-g', 'batt'], { timeout: 2_000 }, (_, output) => {
      resolve(output.includes('InternalBattery'))
    })
  })
}

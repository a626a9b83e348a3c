// A small real disk, for tests that fill it. Mounting it needs root.
import { execFileSync } from 'node:child_process'
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'

export const needsRoot = { skip: process.getuid?.() !== 0 && 'mounting a small disk needs root' }

export async function withSmallDisk(
  t: TestContext,
  size: string,
  work: (disk: string) => Promise<void>,
): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'potluck-full-'))
  const disk = join(directory, 'disk')
  await mkdir(disk)
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${size}`, 'tmpfs', disk])
  } catch {
    await rm(directory, { recursive: true })
    return t.skip('mounting is not allowed here')
  }
  try {
    await work(disk)
  } finally {
    execFileSync('umount', ['-l', disk])
    await rm(directory, { recursive: true })
  }
}

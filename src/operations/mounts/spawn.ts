// Starts the process of a mount.
import { type ChildProcess, spawn } from 'node:child_process'
import { extname } from 'node:path'
import { fileURLToPath } from 'node:url'

const heapFlags = ['--max-semi-space-size=4']

/** Its descriptor 3 is the channel, and its standard error is for the log. */
export function spawnMountProcess(): ChildProcess {
  const entry = new URL(`../../mount/mount-process${extname(import.meta.url)}`, import.meta.url)
  return spawn(process.execPath, [...heapFlags, fileURLToPath(entry)], { stdio: ['ignore', 'ignore', 'pipe', 'pipe'] })
}

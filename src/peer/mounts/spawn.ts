// Starts the process of a mount: from its own small bundle, unless the peer itself runs from the source.
import { type ChildProcess, spawn } from 'node:child_process'
import { extname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { heapFlags } from '../node/heap.ts'

/** The flags of a host application are meant for its own code. */
const withoutHostFlags = { NODE_OPTIONS: '' }

/** Its descriptor 3 is the channel, and its standard error is for the log. */
export function spawnMountProcess(): ChildProcess {
  const isSource = extname(import.meta.url) === '.ts'
  const entry = new URL(isSource ? '../../interfaces/mount/mount-process.ts' : '../../bundle/mount-process.js', import.meta.url)
  // Otherwise glibc keeps freed memory in many arenas for the threads of FUSE, which take turns anyway.
  const env = { ...process.env, MALLOC_ARENA_MAX: '1', ...withoutHostFlags }
  // The single executable accepts no other flags before a script.
  return spawn(process.execPath, [...heapFlags, fileURLToPath(entry)], {
    env,
    stdio: ['ignore', 'ignore', 'pipe', 'pipe'],
  })
}

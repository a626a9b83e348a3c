// Starts the process of a mount: from a small separate bundle, or from the TypeScript source if the peer runs from
// source.
import { type ChildProcess, spawn } from 'node:child_process'
import { extname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { heapFlags } from '../node/heap.ts'

/** Clears the Node.js flags of an application that embeds potluck, since they are meant for its own code. */
const withoutHostFlags = { NODE_OPTIONS: '' }

/** The child's file descriptor 3 carries the calls to and from the peer. Its standard error is piped for logging. */
export function spawnMountProcess(): ChildProcess {
  const isSource = extname(import.meta.url) === '.ts'
  const entry = new URL(isSource ? '../fuse/mount-process.ts' : '../../bundle/mount-process.js', import.meta.url)

  // Use one malloc arena to save memory. By default glibc gives each FUSE thread an arena that retains freed memory,
  // although these threads run one at a time.
  const env = { ...process.env, MALLOC_ARENA_MAX: '1', ...withoutHostFlags }

  // Pass only `heapFlags`: potluck's single-executable build accepts no other flags before a script.
  return spawn(process.execPath, [...heapFlags, fileURLToPath(entry)], {
    env,
    stdio: ['ignore', 'ignore', 'pipe', 'pipe'],
  })
}

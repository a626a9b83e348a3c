// Steps shared by the tests that run an earlier release and the present program as real processes.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { mkdir, readdir, writeFile } from 'node:fs/promises'
import { dirname, join, relative, sep } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { RunningPeer } from '../twins/program.ts'
import { until } from '../twins/until.ts'

export const hasFolders = (commit: string) => commit !== '8c92cc0'

/** Runs a command that must succeed, and returns its first document. */
export async function ok(peer: Pick<RunningPeer, 'run'>, ...args: string[]): Promise<Record<string, unknown>> {
  const { code, stderr, lines } = await peer.run(...args)
  assert.equal(code, 0, `${args.join(' ')}: ${stderr}`)
  return lines[0] ?? {}
}

export async function writeTree(root: string, files: Record<string, string>): Promise<void> {
  for (const [path, content] of Object.entries(files)) {
    await mkdir(dirname(join(root, path)), { recursive: true })
    await writeFile(join(root, path), content)
  }
}

/**
 * The user's files below a directory, by path. They are read synchronously, which takes half the CPU time, so
 * `root` must not be a mount that a peer in this process serves.
 */
export async function readTree(root: string): Promise<Record<string, string>> {
  const files: Record<string, string> = {}
  for (const entry of await readdir(root, { recursive: true, withFileTypes: true })) {
    const path = relative(root, join(entry.parentPath, entry.name)).replaceAll(sep, '/')
    if (entry.isFile() && !path.includes('.potluck')) files[path] = readFileSync(join(root, path), 'utf8')
  }
  return files
}

/** Waits until the directories have the same files, and these satisfy `wanted`. */
export function untilSynced(roots: string[], wanted: (files: Record<string, string>) => boolean): Promise<void> {
  const holds = async () => {
    // A file may be renamed while the tree is read.
    const [first, ...others] = await Promise.all(roots.map(readTree)).catch(() => [])
    return first !== undefined && wanted(first) && others.every((other) => isDeepStrictEqual(other, first))
  }
  return until(`the folders are equal and ${wanted}`, holds, { everyMs: 100 })
}

export const hasContents = (files: Record<string, string>, ...contents: string[]) =>
  contents.every((content) => Object.values(files).includes(content))

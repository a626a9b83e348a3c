// One shared folder on two machines, as its user sees it: through a shell, running programs and `folder status`.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { readdir, readFile, readlink } from 'node:fs/promises'
import { join, relative } from 'node:path'
import { createInterface } from 'node:readline'
import { until } from '../../twins/until.ts'
import { type Machine, release } from './machine.ts'
import { asUser, env, userShell } from './sandbox.ts'

/** Repeats assertions until they hold, and fails with the last one that did not. */
export async function eventually(check: () => Promise<unknown>): Promise<void> {
  let failure: unknown
  const failed = (error: unknown) => {
    failure = error
    return false
  }
  await until('it holds', () => check().then(() => true, failed), { everyMs: 500 }).catch(() => Promise.reject(failure))
}

export class Side {
  readonly machine: Machine
  readonly name: string
  readonly path: string
  readonly #programs: ChildProcess[] = []

  constructor(machine: Machine, name: string, path: string) {
    this.machine = machine
    this.name = name
    this.path = path
  }

  get folders() {
    return this.machine.api.folders
  }

  sh(script: string): Promise<string> {
    return userShell(script, this.path)
  }

  /** Starts a program that answers each line of input with one line. */
  program(...command: string[]) {
    const child = spawn(asUser[0], [...asUser.slice(1), ...command], { cwd: this.path, env })
    this.#programs.push(child)
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
    const [errors, exit] = [child.stderr.toArray(), once(child, 'exit')]
    child.stdin.on('error', () => {})
    return {
      async ask(line: string): Promise<string> {
        child.stdin.write(`${line}\n`)
        return (await lines.next()).value ?? assert.fail(`${command[0]} ended: ${await errors}`)
      },
      async end(signal?: 'SIGKILL') {
        if (signal) child.kill(signal)
        child.stdin.end()
        await exit
      },
    }
  }

  async status() {
    return (await Array.fromAsync(this.folders.status(this.name)))[0]
  }

  /** Earlier releases cannot scan on request. */
  scan() {
    return release ? this.status() : this.folders.scan(this.name, { quick: true })
  }

  /** Short files by their text, others by their hash. Journals and potluck's own files are left out. */
  async files(): Promise<Record<string, string>> {
    const files = {}
    for (const entry of await readdir(this.path, { recursive: true, withFileTypes: true })) {
      const place = join(entry.parentPath, entry.name)
      const path = relative(this.path, place)
      if (/\.potluck|db-(wal|shm|journal)$/.test(path)) continue
      if (entry.isSymbolicLink()) files[path] = `-> ${await readlink(place)}`
      if (!entry.isFile()) continue
      const bytes = await readFile(place)
      files[path] = bytes.length < 64 ? bytes.toString().trimEnd() : hash('sha1', bytes)
    }
    return files
  }

  has(files: Record<string, string>): Promise<void> {
    return eventually(async () => assert.deepEqual(await this.files(), files))
  }

  prints(script: string, expected: string): Promise<void> {
    return eventually(async () => assert.equal(await this.sh(script), expected))
  }

  /** Waits until the status gives this reason for something. */
  reports(reason: RegExp): Promise<void> {
    return eventually(async () => {
      const { why, behind, problems, warnings } = await this.status()
      assert.match(JSON.stringify({ why, behind, problems, warnings }), reason)
    })
  }

  async close(): Promise<void> {
    for (const program of this.#programs) program.kill('SIGKILL')
    await this.folders.close(this.name).catch(() => {})
  }
}

/** Waits until both disks have the same files, and a scan of each finds nothing more. Returns the files. */
export async function synced(a: Side, b: Side, expected?: Record<string, string>): Promise<Record<string, string>> {
  let files = {}
  await eventually(async () => {
    const before = await Promise.all([a.status(), b.status()])
    for (const { state, why, behind } of before)
      assert.match(state, /in step|conflicts/, JSON.stringify({ state, why, behind }))
    files = await a.files()
    assert.deepEqual({ a: files, b: await b.files() }, { a: expected ?? files, b: expected ?? files })
    for (const { cid, state } of await Promise.all([a.scan(), b.scan()]))
      assert.deepEqual([cid, state], [before[0].cid, before[0].state])
  })
  return files
}

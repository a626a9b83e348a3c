// The operating system as the autostart needs it: which service manager it has, how potluck is launched on it, and
// running its commands. Tests replace this port, so that they never install a real service.
import { execFile, spawn } from 'node:child_process'
import { existsSync, realpathSync } from 'node:fs'
import { homedir } from 'node:os'
import { fileURLToPath } from 'node:url'
import { sentenceOf } from '../../base/errors.ts'
import { platform } from '../../base/platform.ts'
import { NodeError } from '../home/errors.ts'
import { type ServiceCommand, serviceCommand } from './stable-command.ts'
import type { Machine } from './system-services.ts'

export interface HostSystem {
  /** Describes this machine. `assumesSystemd` skips running `systemctl`, for callers that only look for files. */
  machine(options?: { assumesSystemd: boolean }): Promise<Machine>
  command(): ServiceCommand
  /** Returns the standard output. Throws SERVICE_FAILED. */
  run(command: readonly string[]): Promise<string>
  /** Starts a program that outlives this one. Throws SERVICE_FAILED. */
  launch(command: readonly string[]): Promise<void>
}

const launcher = fileURLToPath(new URL('../../../src/cli/launch.js', import.meta.url))
const realPath = (path: string): string | undefined => (existsSync(path) ? realpathSync(path) : undefined)

export const hostSystem: HostSystem = {
  machine: async (options) => ({
    platform: platform.name,
    uid: process.getuid?.() ?? -1,
    userHome: homedir(),
    hasSystemd: platform.name === 'linux' && (options?.assumesSystemd || (await runsSystemd())),
  }),

  command() {
    // Prefer the script path as typed, which may be a symbolic link that survives upgrades. Ignore it if it is not the
    // launcher, as in a program that uses the library.
    const [, typed = ''] = process.argv

    return serviceCommand({
      execPath: process.execPath,
      script: realPath(typed) === realPath(launcher) ? typed : launcher,
      // Bun and Deno lack this module.
      isSingleExecutable: process.getBuiltinModule('node:sea')?.isSea() === true,
      searchPath: process.env.PATH ?? '',
      realPath,
    })
  },

  run: ([command = '', ...words]) =>
    new Promise((resolve, reject) => {
      execFile(command, words, (error, stdout, stderr) => {
        if (!error) return resolve(stdout)

        const why = stderr.trim() || sentenceOf(error)
        reject(new NodeError('SERVICE_FAILED', `'${[command, ...words].join(' ')}' failed: ${why}`, { cause: error }))
      })
    }),

  async launch([program = '', ...args]) {
    // Run it in the user's home, because Windows cannot delete a directory while it is a process's working directory.
    const child = spawn(program, args, { cwd: homedir(), detached: true, stdio: 'ignore' })
    await new Promise((resolve, reject) => child.once('spawn', resolve).once('error', reject)).catch((error) => {
      throw new NodeError('SERVICE_FAILED', `${program} cannot be started: ${sentenceOf(error)}`, { cause: error })
    })
    child.unref()
  },
}

/** True if systemd booted the machine. In most containers it did not, even if it is installed. */
function runsSystemd(): Promise<boolean> {
  return new Promise((resolve) => {
    // Use the output, not the exit code, which is nonzero as soon as any service has failed.
    execFile('systemctl', ['is-system-running'], (_error, output) => {
      const isAbsent = /^(offline|unknown)?$/.test(output.trim())
      resolve(!isAbsent)
    })
  })
}

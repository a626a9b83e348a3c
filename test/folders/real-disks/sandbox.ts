// Runs a test file in mount, PID and network namespaces of its own. However the test ends, the kernel then removes its mounts,
// loop devices and processes.
import { execFile, spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmdirSync } from 'node:fs'
import { promisify } from 'node:util'

export const user = { uid: 65534, gid: 65534 }
/** A second group of that user. */
export const familyGroup = 4242
export const asUser = ['setpriv', `--reuid=${user.uid}`, `--regid=${user.gid}`, `--groups=${familyGroup}`]

/** A tmpfs that exists only inside the sandbox. */
export const scratch = process.env.POTLUCK_TEST_SANDBOX ?? ''
export const env = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', HOME: `${scratch}/user`, LC_ALL: 'C.UTF-8', TZ: 'UTC' }

const namespaces = ['--mount', '--net', '--pid', '--fork', '--kill-child', '--mount-proc']

export async function run([command, ...args]: string[], cwd = '/'): Promise<string> {
  return (await promisify(execFile)(command, args, { cwd, env, maxBuffer: 2 ** 26 })).stdout.trimEnd()
}

export const rootShell = (script: string, cwd?: string) => run(['bash', '-ec', script], cwd)
export const userShell = (script: string, cwd?: string) => run([...asUser, 'bash', '-ec', script], cwd)

/** A reason to skip, if one of the programs is not installed. */
export function lacks(...programs: string[]): string | undefined {
  const missing = programs.filter((name) => !env.PATH.split(':').some((path) => existsSync(`${path}/${name}`)))
  return missing.length > 0 ? `not installed: ${missing.join(', ')}` : undefined
}

/** Starts the test file again inside the sandbox and exits with its result. Returns only there, or with a reason to skip. */
export async function enterSandbox(): Promise<string | undefined> {
  if (scratch) {
    process.umask(0o022)
    await rootShell(`ip link set lo up; mount -t tmpfs -o mode=1777 scratch ${scratch}`)
    await userShell('mkdir "$HOME"')
    return undefined
  }
  if (process.platform !== 'linux' || process.getuid() !== 0) return 'mounting disks needs root on Linux'
  const missing = lacks('unshare', 'setpriv', 'ip', 'bash')
  if (missing) return missing
  const trial = spawnSync('unshare', [...namespaces, 'true'], { encoding: 'utf8' })
  if (trial.status !== 0) return `cannot create namespaces: ${trial.stderr.trim()}`
  // The ordinary user may have no access to root's TMPDIR.
  const directory = mkdtempSync('/tmp/potluck-disks-')
  const self = [process.execPath, ...process.execArgv, ...process.argv.slice(1)]
  const { status } = spawnSync('setpriv', ['--pdeathsig=KILL', 'unshare', ...namespaces, ...self], {
    stdio: 'inherit',
    env: { ...process.env, POTLUCK_TEST_SANDBOX: directory },
  })
  rmdirSync(directory)
  process.exit(status ?? 1)
}

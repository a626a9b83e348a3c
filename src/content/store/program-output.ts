// Runs one of the system's own programs, for something that Node.js has no call for.
import childProcess from 'node:child_process'

const timeoutMs = 15_000

/** The program's standard output in the C locale and UTC. Undefined if the program is missing, fails or times out. */
export function programOutput(program: string, args: string[]): Promise<string | undefined> {
  const options = { env: { ...process.env, LC_ALL: 'C', TZ: 'UTC' }, timeout: timeoutMs, windowsHide: true }
  // `execFile` throws at once if no process can be started, which is one more way for the program to fail.
  return new Promise<string | undefined>((resolve) => {
    childProcess.execFile(program, args, options, (error, output) => resolve(error ? undefined : output))
  }).catch(() => undefined)
}

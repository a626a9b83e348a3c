// Linux cannot suspend while a program waits for a mount. This module detects through logind that a suspend is coming,
// and delays it briefly so that waiting reads can be failed first.
import { spawn } from 'node:child_process'
import { platform } from '../../base/platform.ts'

const property = 'org.freedesktop.login1 /org/freedesktop/login1 org.freedesktop.login1.Manager PreparingForSleep'
/**
 * Prints a line when a suspend is announced. It polls logind, since an ordinary user may not monitor the bus. It gives
 * up after about two minutes, so that it does not run forever if the peer dies.
 */
const script = `for i in $(seq 240); do case $(busctl get-property ${property}) in *true) echo; exec sleep 2;; '') exit;; esac; sleep 0.5; done`

/** Calls back before the system sleeps, until the returned function is called. Without logind it does nothing. */
export function beforeSleep(onSleep: () => void): () => void {
  if (!platform.hasLinuxCalls) return () => {}

  const lock = ['--what=sleep', '--mode=delay', '--who=potluck', '--why=A read of a mount is waiting']
  const child = spawn('systemd-inhibit', [...lock, 'sh', '-c', script], { stdio: ['ignore', 'pipe', 'ignore'] })

  let isAnnounced = false
  child.on('error', () => {}).unref()
  child.stdout?.once('data', () => {
    isAnnounced = true
    onSleep()
  })

  // Once a suspend is announced, keep delaying it (for two seconds) while the failed reads reach their programs.
  return () => {
    if (!isAnnounced) child.kill()
  }
}

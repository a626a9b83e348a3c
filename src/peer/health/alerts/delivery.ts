// Delivers alerts over HTTP and to the desktop. Names that users chose travel only as a body, an encoded header, an
// argument of a program or a variable of its environment, and are never parsed as code.
import { execFile } from 'node:child_process'
import { codeOf } from '../../../base/errors.ts'
import { socketSettings } from '../../../base/outgoing.ts'
import { platform, windowsProgram } from '../../../base/platform.ts'
import { version } from '../../home/version.ts'
import type { Alert, AlertPorts, Delivered } from '../../node/observer.ts'
import { networks } from './networks.ts'
import { escapeMarkup, type Request, requestOf } from './requests.ts'

/** `POTLUCK_DESKTOP=off` disables desktop notifications, for tests and the demo. */
export function realAlertPorts({ hasDesktop }: { hasDesktop: boolean }): AlertPorts {
  return {
    post: (url, alert, { format, signal }) => send(url, requestOf(alert, format), signal),
    heartbeat: (url, { signal }) => send(url, { method: 'GET', headers: {} }, signal),
    notify: async (alert, { signal }) =>
      hasDesktop && process.env.POTLUCK_DESKTOP !== 'off' ? await notify(alert, signal) : 'unavailable',
    networks,
  }
}

/**
 * Redirects are not followed, since the request may contain a secret that another server must not get. The body of the
 * answer is not read.
 */
async function send(url: string, { method, headers, body }: Request, signal: AbortSignal | undefined): Promise<void> {
  const { request } = url.startsWith('https:') ? await import('node:https') : await import('node:http')
  const options = {
    method,
    headers: { ...headers, 'user-agent': `potluck/${version}` },
    agent: false,
    signal,
    ...socketSettings(),
  }

  const status = await new Promise<number>((resolve, reject) => {
    const sending = request(url, options, (response) => {
      resolve(response.statusCode ?? 0)
      response.destroy()
    })
    sending.on('error', reject).end(body)
  }).catch((error: unknown) => {
    signal?.throwIfAborted()
    throw new Error(`the server cannot be reached (${codeOf(error) ?? 'invalid URL'})`)
  })

  if (status >= 200 && status < 300) return
  const hint = status >= 300 && status < 400 ? ', a redirect, which is not followed' : ''
  throw new Error(`the server answered with status ${status}${hint}`)
}

const balloonScript = [
  'Add-Type -AssemblyName System.Windows.Forms, System.Drawing',
  '$icon = New-Object System.Windows.Forms.NotifyIcon',
  '$icon.Icon = [System.Drawing.SystemIcons]::Information',
  '$icon.Visible = $true',
  '$icon.ShowBalloonTip(5000, $env:POTLUCK_TITLE, $env:POTLUCK_MESSAGE, 0)',
  'Start-Sleep 5',
  '$icon.Dispose()',
].join('; ')

/** Truncates with an ellipsis. Windows would truncate the text of a balloon silently. */
const shortened = (text: string, lengthMax: number): string =>
  text.length <= lengthMax ? text : `${text.slice(0, lengthMax - 1).toWellFormed()}…`

/** The command that shows a desktop notification on the given system. Pure. */
export function notifierOf(
  system: NodeJS.Platform,
  alert: Pick<Alert, 'event' | 'title' | 'message'>,
): { program: string; args: string[]; env?: Record<string, string> } {
  // Replace control characters, such as line breaks, by spaces.
  const title = alert.title.replace(/\p{Cc}/gu, ' ')
  const message = alert.message.replace(/\p{Cc}/gu, ' ')

  if (system === 'win32') {
    const program = windowsProgram('WindowsPowerShell\\v1.0\\powershell')
    const env = { POTLUCK_TITLE: shortened(title, 63), POTLUCK_MESSAGE: shortened(message, 255) }
    return { program, args: ['-NoProfile', '-NonInteractive', '-Command', balloonScript], env }
  }

  if (system === 'darwin') {
    // macOS silently drops notifications unless the user has allowed them for Script Editor. A dialog needs no
    // permission, and reports whether it was dismissed, so only "resolved" alerts use a notification.
    const show =
      alert.event === 'end'
        ? 'display notification (item 2 of argv) with title (item 1 of argv)'
        : 'display alert (item 1 of argv) message (item 2 of argv) giving up after 10'
    const script = ['on run argv', show, 'end run']
    return { program: '/usr/bin/osascript', args: [...script.flatMap((line) => ['-e', line]), '--', title, message] }
  }

  // notify-send expands backslashes in the body, and the desktop reads it as markup.
  const body = escapeMarkup(message.replaceAll('\\', '\\\\'))
  return { program: 'notify-send', args: ['--app-name=potluck', '--', title, body] }
}

function notify(alert: Alert, signal: AbortSignal | undefined): Promise<Delivered> {
  const { program, args, env } = notifierOf(platform.name, alert)
  const hasScreen = platform.name !== 'linux' || Boolean(process.env.DISPLAY || process.env.WAYLAND_DISPLAY)
  // A system service lacks the variable that locates its user's D-Bus session.
  const session = !hasScreen && { XDG_RUNTIME_DIR: `/run/user/${process.getuid?.()}` }

  const options = { env: { ...session, ...process.env, ...env }, windowsHide: true, signal }

  return new Promise((resolve, reject) => {
    execFile(program, args, options, (error, output) => {
      // The macOS dialog prints `gave up:true` if it closed by itself, because nobody dismissed it.
      if (!error) resolve(output.includes('gave up:true') ? 'unseen' : 'sent')
      else if (signal?.aborted) reject(signal.reason)
      else if (error.code === 'ENOENT') resolve('unavailable')
      else if (!hasScreen) resolve('unseen')
      else reject(new Error(`${program} failed (${error.code ?? error.signal})`))
    })
  })
}

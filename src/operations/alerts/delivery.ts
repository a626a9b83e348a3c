// Delivers alerts over HTTP and to the desktop. Names that users chose travel only as a body, an encoded header, an argument of
// a program or a variable of its environment, and are never parsed as code.
import { execFile } from 'node:child_process'
import { codeOf } from '../../base/errors.ts'
import { platform, windowsProgram } from '../../base/platform.ts'
import { version } from '../../home/version.ts'
import type { Alert, AlertPorts, Delivered } from '../../node/observer.ts'
import { networks } from './networks.ts'

interface Request {
  method: 'GET' | 'POST'
  headers: Record<string, string>
  body?: string
}

/** ntfy turns a longer message into an attachment. */
const ntfyBytesMax = 4_000
const titleBytesMax = 250

/** `POTLUCK_DESKTOP=off` keeps notifications from the desktop of whoever runs tests or the demo. */
export function realAlertPorts({ hasDesktop }: { hasDesktop: boolean }): AlertPorts {
  return {
    post: (url, alert, { format, signal }) => send(url, requestOf(alert, format), signal),
    heartbeat: (url, { signal }) => send(url, { method: 'GET', headers: {} }, signal),
    notify: async (alert, { signal }) =>
      hasDesktop && process.env.POTLUCK_DESKTOP !== 'off' ? await notify(alert, signal) : 'unavailable',
    networks,
  }
}

export function requestOf(alert: Alert, format: 'json' | 'ntfy'): Request {
  if (format === 'json')
    return { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(alert) }
  const title = cut(alert.title, titleBytesMax)
  const isPlain = /^[ -~]*$/.test(title) && !title.includes('=?')
  const headers = {
    'content-type': 'text/plain; charset=utf-8',
    // RFC 2047, which ntfy decodes.
    title: isPlain ? title : `=?UTF-8?B?${Buffer.from(title).toString('base64')}?=`,
    priority: alert.event === 'begin' ? 'high' : 'default',
    tags: alert.event === 'begin' ? 'warning' : 'heavy_check_mark',
  }
  return { method: 'POST', headers, body: cut(alert.message, ntfyBytesMax) }
}

function cut(text: string, bytesMax: number): string {
  return text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(bytesMax)).read)
}

/** Redirects are not followed, since they would pass a secret on. The body of the answer is not read. */
async function send(url: string, { method, headers, body }: Request, signal: AbortSignal | undefined): Promise<void> {
  const { request } = url.startsWith('https:') ? await import('node:https') : await import('node:http')
  const options = { method, headers: { ...headers, 'user-agent': `potluck/${version}` }, agent: false, signal }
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

const balloon = [
  'Add-Type -AssemblyName System.Windows.Forms, System.Drawing',
  '$icon = New-Object System.Windows.Forms.NotifyIcon',
  '$icon.Icon = [System.Drawing.SystemIcons]::Information',
  '$icon.Visible = $true',
  '$icon.ShowBalloonTip(5000, $env:POTLUCK_TITLE, $env:POTLUCK_MESSAGE, 0)',
  'Start-Sleep 5',
  '$icon.Dispose()',
].join('; ')

/** Pure. */
export function notifierOf(
  system: NodeJS.Platform,
  alert: Pick<Alert, 'title' | 'message'>,
): { program: string; args: string[]; env?: Record<string, string> } {
  const [title = '', message = ''] = [alert.title, alert.message].map((text) => text.replace(/\p{Cc}/gu, ' '))
  if (system === 'win32') {
    const program = windowsProgram('WindowsPowerShell\\v1.0\\powershell')
    const env = { POTLUCK_TITLE: title, POTLUCK_MESSAGE: message }
    return { program, args: ['-NoProfile', '-NonInteractive', '-Command', balloon], env }
  }
  if (system === 'darwin') {
    const script = ['on run argv', 'display notification (item 2 of argv) with title (item 1 of argv)', 'end run']
    return { program: '/usr/bin/osascript', args: [...script.flatMap((line) => ['-e', line]), '--', title, message] }
  }
  // notify-send expands backslashes in the body, and the desktop reads it as markup.
  const body = message.replaceAll('\\', '\\\\').replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;')
  return { program: 'notify-send', args: ['--app-name=potluck', '--', title, body] }
}

function notify(alert: Alert, signal: AbortSignal | undefined): Promise<Delivered> {
  const { program, args, env } = notifierOf(platform.name, alert)
  const hasScreen = platform.name !== 'linux' || Boolean(process.env.DISPLAY || process.env.WAYLAND_DISPLAY)
  return new Promise((resolve, reject) => {
    execFile(program, args, { env: { ...process.env, ...env }, windowsHide: true, signal }, (error) => {
      if (!error) resolve('sent')
      else if (signal?.aborted) reject(signal.reason)
      else if (error.code === 'ENOENT' || !hasScreen) resolve('unavailable')
      else reject(new Error(`${program} failed (${error.code ?? error.signal})`))
    })
  })
}

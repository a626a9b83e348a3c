// Opens a login link in the browser of this machine. Where there is none, as over SSH, the user opens the printed link.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { platform } from '../base/platform.ts'
import type { Context } from './context.ts'
import type { Output } from './output.ts'

/** Opens the page for `start --open`. The caller must have printed a link already, in case there is no browser. */
export async function showPage(output: Output, url: string): Promise<void> {
  const isOpened = await openInBrowser(url)
  output.say(isOpened ? 'opened in your browser' : 'no browser was found here; open the link above')
}

export async function openRunningPage(context: Context): Promise<void> {
  await using peer = await context.runningPeer()
  const { url } = await peer.ui()
  context.output.say('a peer is running already, and keeps its settings')
  await context.output.result({ url }, url)
  await showPage(context.output, url)
}

/** Returns false if there is no display, or the system's program for opening URLs cannot be started. */
export async function openInBrowser(url: string): Promise<boolean> {
  const { env } = process
  if (platform.name === 'linux' && !env.DISPLAY && !env.WAYLAND_DISPLAY) return false

  const { program, args } = opener()
  const child = spawn(program, [...args, url], { stdio: 'ignore', detached: true })
  child.unref()

  try {
    await once(child, 'spawn')
    return true
  } catch {
    return false
  }
}

function opener(): { program: string; args: string[] } {
  if (platform.name === 'darwin') return { program: 'open', args: [] }
  if (platform.name === 'win32') return { program: 'rundll32', args: ['url.dll,FileProtocolHandler'] }
  return { program: 'xdg-open', args: [] }
}

// `potluck ui`: the page of the running peer, in a browser. It makes a link that works once and gives it to the browser of this
// machine; where there is none, as over SSH, whoever reads the link can open it.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { platform } from '../../base/platform.ts'
import { define, onPeer, type Register } from '../define.ts'

export const registerUi: Register = (parent) =>
  define(parent, {
    name: 'ui',
    summary: "open the running peer's web page to manage folders, machines and settings",
    flags: [['--no-open', 'print the login link without opening a browser']],
    examples: ['potluck ui', 'potluck ui --no-open', 'ssh -L 5101:127.0.0.1:5101 attic potluck ui --no-open'],
    action: onPeer(async ({ peer, output }, _args, { open }) => {
      const { url } = await peer.ui()
      await output.result({ url }, url)
      if (open === false) return
      const isOpened = await openInBrowser(url)
      output.say(
        isOpened ? 'opened in your browser; the link works once' : 'open this link in a browser; it works once',
      )
    }),
  })

/** False if there is no browser, or no screen. */
async function openInBrowser(url: string): Promise<boolean> {
  const { env } = process
  if (platform.name === 'linux' && !env.DISPLAY && !env.WAYLAND_DISPLAY) return false
  const [program, ...args] =
    platform.name === 'darwin'
      ? ['open']
      : platform.name === 'win32'
        ? ['rundll32', 'url.dll,FileProtocolHandler']
        : ['xdg-open']
  const child = spawn(program!, [...args, url], { stdio: 'ignore', detached: true })
  child.unref()
  try {
    await once(child, 'spawn')
    return true
  } catch {
    return false
  }
}

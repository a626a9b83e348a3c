// `potluck ui`: the page of the running peer, in a browser. It makes a link that works once and gives it to the browser of this
// machine; where there is none, as over SSH, whoever reads the link can open it.

import { openInBrowser } from '../browser.ts'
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

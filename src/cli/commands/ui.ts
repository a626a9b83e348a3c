// `potluck ui`: creates a single-use login link for the running peer's web page, and opens it in this machine's
// browser. Without a browser, as over SSH, the user opens the printed link. With `--pair` the link is for a phone.
// `--logout` ends all logins.

import { renderUnicodeCompact } from 'uqr'
import * as commands from '../../advice/commands.ts'
import * as systemCommands from '../../advice/system.ts'
import type { Pairing } from '../../api/devices.ts'
import type { Peer } from '../../api/operations.ts'
import { systemClock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { shellQuote } from '../../base/shell-word.ts'
import { untilGap } from '../../core/inconclusive.ts'
import { formatTime, parseTime } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { isInteractive } from '../agree.ts'
import { openInBrowser } from '../browser.ts'
import { type Action, define, type OnPeer, onPeer, type Register } from '../define.ts'
import { type Output, oneLine } from '../output.ts'
import { choosePrivate, sayHidden } from './folder-questions.ts'

export const registerUi: Register = (parent) =>
  define(parent, {
    name: 'ui',
    summary: "open the running peer's web page to manage folders, machines and settings, or pair a phone",
    flags: [
      ['--no-open', 'print the login link without opening a browser'],
      ['--logout', "end every browser's login; paired devices stay"],
      ['--pair', 'let a phone on the local network use folders; shows a QR code that works once'],
      [
        '--folder <name>',
        'with --pair: limit it to this folder; can be repeated (default: all that exist now and are not private; a terminal asks about the others)',
        'repeats',
      ],
      ['--read-only', 'with --pair: allow only reading'],
      ['--name <name>', "with --pair: the name of its access key (default 'phone')"],
      ['--expires <time>', 'with --pair: how long the code works (default 10m)'],
    ],
    examples: [
      'potluck ui',
      'potluck ui --no-open',
      'ssh -L 5101:127.0.0.1:5101 attic potluck ui --no-open',
      'potluck ui --pair',
      'potluck ui --pair --folder photos --read-only --name tablet',
    ],
    action: (context, args, flags) => (flags.logout ? logOut : createLink)(context, args, flags),
  })

const createLink: Action = onPeer(async ({ peer, output, signal }, _args, flags) => {
  const { open, pair, folder: folders, readOnly, name, expires } = flags as Flags
  if (!pair && [folders, readOnly, name, expires].some((value) => value !== undefined))
    throw new NodeError('REQUEST_INVALID', '--folder, --read-only, --name and --expires need --pair')

  if (!pair) return await showLoginLink({ peer, output, signal }, { wantsBrowser: open !== false })

  const validMs = expires === undefined ? undefined : parseTime(expires)
  const chosen = folders ?? (await foldersForDevice({ peer, output, signal }))
  const pairing = await peer.ui({ pair, folders: chosen, readOnly, name, validMs, signal })
  await showPairing(output, pairing as Pairing)
})

/** Logins outlast a restart, so this works without a running peer too. It creates no home directory. */
const logOut: Action = async (context, _args, flags) => {
  const { output, signal } = context
  const { pair, folder, readOnly, name, expires } = flags as Flags
  if ([pair, folder, readOnly, name, expires].some((value) => value !== undefined))
    throw new NodeError(
      'REQUEST_INVALID',
      `--logout cannot be combined with pairing; '${commands.keyRm()}' revokes a device`,
    )

  await using peer = (await context.home.isMissing()) ? await context.runningPeer() : await context.anyPeer('ui')
  await output.result(await peer.ui({ logout: true, signal }), "every browser is logged out of this machine's page")
  output.say(`paired devices and access keys still work; '${commands.keyLs()}' lists them`)
}

async function showLoginLink({ peer, output }: OnPeer, { wantsBrowser }: { wantsBrowser: boolean }): Promise<void> {
  const { url } = await peer.ui()
  const proxied = await proxiedLinks(peer)
  const document = proxied.length > 0 ? { url, proxied } : { url }
  await output.result(document, [url, ...proxied].join('\n'))

  if (wantsBrowser) {
    if (await openInBrowser(url)) return output.say('opened in your browser; the link works once')
    output.say('open this link in a browser; it works once')
  }
  if (proxied.length === 0 && process.env.SSH_CONNECTION) output.say(tunnelAdvice(url))
}

/** Asks which private folders the device may use. Returns undefined for the default: all that are not private. */
async function foldersForDevice({ peer, output, signal }: OnPeer): Promise<string[] | undefined> {
  const all = await Array.fromAsync(untilGap(peer.folders.list({ signal }), (gap) => output.warn(sentenceOf(gap))))
  const { offered = [], plain = [] } = Object.groupBy(all, (folder) => (folder.private ? 'offered' : 'plain'))
  await sayHidden({ peer, output, signal })

  const chosen = await choosePrivate(offered, 'the device', signal)
  if (chosen.length > 0) return [...plain.map(({ id, name }) => id ?? name), ...chosen]
  if (offered.length === 0) return undefined

  if (plain.length === 0 && isInteractive())
    throw new NodeError('REQUEST_INVALID', 'no device was paired, because all folders are private and none was chosen')
  const flags = offered.map(({ name }) => `--folder ${shellQuote(name)}`).join(' ')
  output.say(oneLine(`the device gets a private folder only if you choose it: ${flags}`))
  return undefined
}

/** A login link for each reverse proxy in the setting `page.origins`. */
async function proxiedLinks(peer: Peer): Promise<string[]> {
  const origins = (await peer.config())['page.origins'] as string[]
  const linkAt = async (origin: string): Promise<string> => {
    const { url } = await peer.ui()
    return `${origin}/${new URL(url).hash}`
  }

  return await Promise.all(origins.map(linkAt))
}

function tunnelAdvice(url: string): string {
  const { host, port } = new URL(url)
  return `from another machine, forward the port first: '${systemCommands.forwardPort(port, host)}'; with another local port, change the port in the link`
}

interface Flags {
  open?: boolean
  pair?: true
  folder?: string[]
  readOnly?: true
  name?: string
  expires?: string
}

const reachNotes = {
  machine: "only this machine can open the link: it has no network, or the setting 'devices' is a loopback address",
  home: undefined,
  everybody:
    "this machine has a public address, so the listener may be reachable from the internet; the setting 'devices' limits it to one address",
}

/** The time for which a code works is shown as a multiple of this. */
const shownStepMs = 10_000

/** Prints the explanation before the QR code, so that the user reads it before scanning. */
async function showPairing(output: Output, pairing: Pairing): Promise<void> {
  const { url, otherUrls, name, folders, readOnly, expires, opens, fingerprint, selfSigned } = pairing
  const scope = folders
    ? `these folders: ${folders.join(', ')}`
    : 'every folder that is not private, of which there is none yet'
  const leftMs = Date.parse(expires) - systemClock.nowMs()
  const validMs = Math.max(0, Math.round(leftMs / shownStepMs) * shownStepMs)

  output.say(`the device '${name}' will be able to ${readOnly ? 'read' : 'read and change'} ${scope}`)
  if (selfSigned) {
    output.say(
      "the device's browser will warn that the connection is not private, because potluck made the certificate itself; choose 'Advanced' or 'Show Details' and continue",
    )
    output.say(`to be sure that it is this machine, compare the certificate's SHA-256 fingerprint:\n  ${fingerprint}`)
  }

  const reachNote = reachNotes[opens]
  if (reachNote) output.say(reachNote)
  output.say(
    `scan the code or open the link on the device; it works once, for ${formatTime(validMs)}, and '${commands.keyRm(name)}' revokes the device`,
  )

  await output.result(pairing, `\n${renderUnicodeCompact(url, { border: 2 })}\n\n${url}`, url)
  if (otherUrls.length > 0) output.say(`if the device cannot open that, try:\n  ${otherUrls.join('\n  ')}`)
}

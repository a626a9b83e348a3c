// `potluck link`: manages URLs through which people without potluck can view a file or directory, or upload files.

import { existsSync } from 'node:fs'
import { basename, resolve, sep } from 'node:path'
import { renderUnicodeCompact } from 'uqr'
import * as commands from '../../advice/commands.ts'
import type { LinkInfo } from '../../api/links.ts'
import type { LongOptions } from '../../api/operation.ts'
import type { Peer } from '../../api/operations.ts'
import { untilGap } from '../../core/inconclusive.ts'
import { formatSize, givenSize, parseSize } from '../../core/units.ts'
import { describeError, NodeError } from '../../peer/home/errors.ts'
import { askLine } from '../ask.ts'
import { define, onPeer, type Register } from '../define.ts'
import { expiresFlag } from '../typed-flags.ts'

interface Flags {
  expires?: string
  password?: boolean
  name?: string
  asItIsNow?: boolean
  upload?: boolean
  maxSize?: string
}

export const registerLinks: Register = (parent) => {
  define(parent, {
    name: 'link',
    args: '<ref>',
    summary: 'create a URL that shows a REF or a local path to people without potluck, or lets them send files',
    flags: [
      ['--expires <time>', 'expire after a duration or on a date, such as 7d (default: never; 7d with --upload)'],
      ['--password', 'protect the link with a password, read from a prompt or the first line of piped stdin'],
      ['--name <name>', 'title shown to visitors (default: the last segment of REF)'],
      ['--as-it-is-now', 'link to the current content instead of following later changes to the name or folder'],
      ['--upload', 'receive files into a directory of a shared folder; senders cannot see or replace files'],
      ['--max-size <size>', 'with --upload: maximum total size of the uploads (default: 1GB)'],
    ],
    examples: [
      'potluck link photos/summer --expires 7d     follows changes to the folder',
      'potluck link ~/Videos/party.mp4 --expires 2d',
      'potluck link bafy… --name "Summer 2026" --password',
      'potluck link photos/party --upload --max-size 5GB',
      'potluck link ls',
      'potluck link rm http://192.168.1.7:8101/link/…',
    ],
    async action(context, [ref = ''], flags) {
      const { output, signal } = context
      const { expires, password, name, asItIsNow, upload } = flags as Flags
      const expiresMs = expiresFlag(output, expires)
      if (upload && expires !== undefined && expiresMs === undefined)
        throw new NodeError('REQUEST_INVALID', "an upload link must expire: give a time, such as '--expires 30d'")
      const maxSize = flags.maxSize === undefined ? undefined : parseSize(String(flags.maxSize))
      await using peer = await context.runningPeer()
      const common = { signal, onProgress: output.progress }
      const options = {
        expiresMs,
        password: password ? await askLine('Password: ', signal, { isSecret: true }) : undefined,
        asItIsNow,
        upload,
        maxSize,
        ...common,
      }
      const ofPath = async () => {
        const found = await refOfPath(peer, resolve(ref), { ...common, upload })
        return await peer.links.create(found, { ...options, name: name ?? basename(resolve(ref)) })
      }
      const make = () => peer.links.create(ref, { ...options, name })
      const isThere = existsSync(ref)
      const link = await (isThere && /^\.{0,2}\//.test(ref)
        ? ofPath()
        : make().catch((error) => {
            if (isThere && /^REF_/.test(describeError(error).code)) return ofPath()
            throw error
          }))
      if (upload && !link.upload) {
        // A peer of an older version ignores `upload`, and has made a link that exposes the directory. Revoke it.
        await peer.links.remove(link.url)
        throw new NodeError('PEER_OUTDATED', 'the running peer has no upload links; restart it with this release')
      }
      // Omit the QR code if only this machine can open the link.
      const code = link.opens === 'machine' ? '' : `\n\n${renderUnicodeCompact(link.url)}\n`
      await output.result(link, `${link.url}${code}`, link.url)
      output.say(about(link))
    },
  })
  registerManaging(parent.commands.find((command) => command.name() === 'link')!)
}

const registerManaging: Register = (link) => {
  define(link, {
    name: 'ls',
    summary: 'list the links served by this machine',
    examples: ['potluck link ls', 'potluck --json link ls'],
    action: onPeer(async ({ peer, output, signal }) => {
      for await (const one of peer.links.list({ signal })) {
        await output.result(one, line(one))
        if (one.gone)
          output.say(
            `that link shows nothing: the '${one.ref}' that it was made for was removed, or can no longer be read here`,
          )
      }
    }),
  })
  define(link, {
    name: 'rm',
    args: '<link...>',
    summary: 'revoke a link by URL, or all links to a REF; also affects visitors who have it open',
    examples: ['potluck link rm http://192.168.1.7:8101/link/…', 'potluck link rm photos/summer'],
    action: onPeer(async ({ peer, output, signal }, links) => {
      for (const one of links) {
        const ended = await peer.links.remove(one, { signal })
        await output.result(ended, ended.urls.map((url) => `${url}  has ended`).join('\n'))
      }
    }),
  })
}

/**
 * Returns a REF for a local path. Inside a shared folder it is the path in that folder, so that the link follows
 * changes. Any other path is added to the store, and the REF is its CID.
 */
async function refOfPath(
  peer: Peer,
  path: string,
  { upload, ...options }: LongOptions & { upload: boolean | undefined },
): Promise<string> {
  const { signal } = options
  // An incomplete list still has every folder that is open here.
  const listed = untilGap(peer.folders.list({ signal }), () => {})
  // Listing fails on a machine that is not a member, which has no folders.
  const folders = await Array.fromAsync(listed).catch(() => [])
  const folder = folders.find((one) => one.path !== null && `${path}${sep}`.startsWith(`${one.path}${sep}`))
  if (folder)
    return [folder.name, ...path.slice(folder.path!.length).split(sep)].filter((part) => part !== '').join('/')
  if (upload)
    throw new NodeError('REF_NOT_FOUND', `'${path}' is not in a shared folder; '${commands.folderShare()}' makes one`)
  // No pin is needed: the link protects the content from garbage collection.
  return (await peer.add(path, { ...options, pin: false })).cid
}

const whom = {
  machine: 'on this machine alone',
  home: 'in this home network',
  everybody: 'for everybody',
}

function timeOf(iso: string): string {
  return `${iso.slice(0, 16).replace('T', ' ')} UTC`
}

function shows({ ref, follows, upload }: LinkInfo): string {
  if (upload?.closed) return `receives nothing: the folder of '${ref}' has been removed or made private`
  if (upload) return `receives files into '${ref}' (${formatSize(upload.size)} of ${givenSize(upload.maxSize)} so far)`
  return follows ? `'${ref}' as it is at any time` : `'${ref}'`
}

/** A row of `link ls`. Scripts parse it, so its words and commas must not change. */
function line(link: LinkInfo): string {
  const { url, opens, expires, password } = link
  const facts = [
    shows(link),
    `opens ${whom[opens]}`,
    password ? 'has a password' : '',
    expires ? `ends ${timeOf(expires)}` : '',
  ]
  return `${url}  ${facts.filter((fact) => fact !== '').join(', ')}`
}

function about(link: LinkInfo): string {
  const { opens, expires, note } = link
  const end = expires === null ? `'${commands.linkRm()}' revokes it` : `it expires ${timeOf(expires)}`
  return `the link ${link.upload ? '' : 'shows '}${shows(link)}; ${end}\nit opens ${whom[opens]}${note === undefined ? '' : `: ${note}`}`
}

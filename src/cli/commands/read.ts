// `potluck get`, `cat`, `ls`, `diff`, `stat` and `find`: read content from the store or from other peers, and find its
// providers.

import { resolve } from 'node:path'
import * as commands from '../../advice/commands.ts'
import { sinceWithTicket } from '../../advice/tickets.ts'
import type { Found } from '../../api/content.ts'
import { optionConflictOf } from '../../core/input/get-options.ts'
import { hasTicket, isForGuest } from '../../core/input/pasted-message.ts'
import { lastName } from '../../core/ref.ts'
import { formatSize, parseSize } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import type { Context } from '../context.ts'
import { define, onPeer, onReadingPeer, type Register } from '../define.ts'
import { oneLine } from '../output.ts'
import { publicFlag } from '../pin-flags.ts'
import { maxSizeFlag, maxSizeOf } from '../pin-text.ts'
import { targetAt, writeToStream } from '../target.ts'
import { reportGot } from './got-text.ts'

export const registerRead: Register = (parent) => {
  registerGet(parent)
  registerCat(parent)
  registerLs(parent)
  registerDiff(parent)
  registerStat(parent)
  registerFind(parent)
}

const registerGet: Register = (parent) =>
  define(parent, {
    name: 'get',
    alias: 'receive',
    args: '<ref...>',
    summary:
      "fetch and verify a file or directory, by REF or ticket ('-' reads one from stdin); run it again to resume",
    flags: [
      ['-o, --output <path>', "output path; '-' is stdout (default: the last segment of REF)"],
      ['--overwrite', 'replace existing files whose content differs'],
      [
        '--delete',
        'delete files written by an earlier get that the source no longer has; files you added or changed are kept',
      ],
      ['--since <old>', 'update a directory that has the REF OLD: fetch, write and delete only what differs'],
      ['--preserve-mode', "restore the permissions stored by 'add --preserve-mode'"],
      ['--preserve-mtime', "restore the modification times stored by 'add --preserve-mtime'"],
      ['--pin', 'also pin the content, so that this peer keeps it and offers it to others'],
      [
        '--reference',
        'with --pin: reference the written files instead of storing a second copy (they must not change)',
      ],
      maxSizeFlag,
      publicFlag,
      ['--password', 'with a ticket: read its password from a prompt, or the first line of stdin if that is free'],
      ['--follow', 'keep the directory current with an IPNS name or a ticket; the latter needs no running peer'],
    ],
    examples: [
      'potluck get bafy… -o photos',
      'potluck get team/handbook',
      'potluck get bafy… --pin --reference                          offer it to others, from the files',
      'potluck get team/site -o /srv/site --overwrite --delete     update a mirror',
      'potluck get team/site -o /srv/site --since bafy…             the same, at the cost of the change',
      'potluck get /ipns/k51…/2024',
      'potluck get /ipns/k51… -o data --follow --max-size 5GB       keep it at the newest version',
      'potluck get potluckticket1-…                                 what another person has sent',
      'potluck receive - -o - < ticket.txt | tar x                  a ticket from stdin, its file to stdout',
    ],
    action: get,
  })

async function get(context: Context, words: string[], flags: Record<string, unknown>): Promise<void> {
  const ref = refIn(words)
  const conflict = optionConflictOf(ref, flags)
  if (conflict) throw new NodeError('REQUEST_INVALID', conflict)

  if (ref === '-' || isForGuest(ref, flags)) {
    if (flags.since !== undefined) throw new NodeError('REQUEST_INVALID', sinceWithTicket)

    const { getTicket } = await import('./get-ticket.ts')
    return await getTicket(context, ref, flags)
  }

  const { output, signal } = context
  const path = (flags.output as string | undefined) ?? resolve(lastName(ref))
  const target = await targetAt(path)
  const limit = maxSizeOf(flags)
  // The target `place` is an ordinary file or directory. The others are streams, such as stdout.
  if (target !== 'place' && limit.maxSize !== undefined)
    throw new NodeError(
      'REQUEST_INVALID',
      "--max-size needs a file or directory as output; 'cat --length' limits a stream",
    )
  if (target !== 'place' && flags.public)
    throw new NodeError('REQUEST_INVALID', '--public needs a file or directory as output')
  if (target !== 'place' && flags.pin)
    throw new NodeError('REQUEST_INVALID', '--pin needs a file or directory as output')
  if (target !== 'place' && flags.follow) throw new NodeError('REQUEST_INVALID', '--follow needs a directory as output')
  if (target !== 'place' && flags.since !== undefined)
    throw new NodeError('REQUEST_INVALID', '--since needs a directory as output')

  // A reading peer may have a temporary home directory, which would lose the pin.
  await using peer = await (flags.pin || flags.follow ? context.anyPeer('get') : context.readingPeer('get'))
  if (target !== 'place') {
    const content = peer.cat(ref, { signal, onProgress: output.progress })
    const size = await writeToStream(output, { path, target }, content)
    output.say(`${path}  ${formatSize(size)}`)
    return
  }

  const options = { output: resolve(path), ...writeOptionsOf(flags), ...limit, signal, onProgress: output.progress }
  const got = await peer.get(ref, options).finally(() => {
    if (signal.aborted && process.stderr.isTTY && !flags.public)
      output.say('the data fetched so far is kept; run the same command to resume')
  })
  await reportGot(output, got, { suggestsSince: flags.since === undefined && !flags.follow })
  if (flags.follow) output.say(`the peer keeps it current; '${commands.followRm(got.path)}' ends that`)
  if (got.pinned === false)
    output.say(
      `this copy is not announced; to keep it and offer it to others, run '${commands.pinAdd(ref)}', or repeat with --pin`,
    )
}

function writeOptionsOf(flags: Record<string, unknown>) {
  return {
    overwrite: flags.overwrite === true,
    ...(flags.public === true && { public: true }),
    ...(flags.follow === true && { follow: true }),
    ...(flags.pin === true && { pin: true }),
    ...(flags.reference === true && { reference: true }),
    ...(flags.delete === true && { delete: true }),
    ...(flags.since !== undefined && { since: flags.since as string }),
    preserveMode: flags.preserveMode === true,
    preserveMtime: flags.preserveMtime === true,
  }
}

const registerCat: Register = (parent) =>
  define(parent, {
    name: 'cat',
    args: '<ref>',
    summary: 'write a file to stdout',
    flags: [
      ['--offset <size>', 'skip this many bytes'],
      ['--length <size>', 'print at most this many bytes'],
    ],
    examples: ['potluck cat bafy…/notes.txt', 'potluck cat bafy… --offset 1GiB --length 1MiB | xxd'],
    async action(context, [ref = ''], flags) {
      const { output, signal } = context
      const size = (name: string) => (flags[name] === undefined ? undefined : parseSize(flags[name] as string))

      await using peer = await context.readingPeer('cat')
      for await (const bytes of peer.cat(ref, { offset: size('offset'), length: size('length'), signal }))
        await output.bytes(bytes)
    },
  })

const registerLs: Register = (parent) =>
  define(parent, {
    name: 'ls',
    args: '<ref>',
    summary: 'list a directory: CID, size and name of each entry',
    flags: [['-r, --recursive', 'include subdirectories']],
    examples: ['potluck ls bafy…', 'potluck --json ls -r bafy…/2024'],
    action: onReadingPeer('ls', async ({ peer, output, signal }, [ref = ''], flags) => {
      for await (const entry of peer.ls(ref, { recursive: flags.recursive === true, signal })) {
        const shown = oneLine(entry.name)
        const name = entry.type === 'directory' ? `${shown}/` : shown
        // A script tells a directory by its `-`, and would count its content twice in a sum.
        const sizeBytes = entry.size ?? (output.printsValues ? undefined : entry.declaredSize)
        const size = sizeBytes === undefined ? '-' : formatSize(sizeBytes)
        await output.result(entry, `${entry.cid}  ${size.padStart(10)}  ${name}`)
      }
    }),
  })

const registerDiff: Register = (parent) =>
  define(parent, {
    name: 'diff',
    args: '<old> <new>',
    summary: 'list the paths that were added, changed or deleted between two REFs; it reads only what differs',
    examples: ['potluck diff bafy… team/site', 'potluck --json diff bafy…/2024 bafy…/2024'],
    action: onReadingPeer('diff', async ({ peer, output, signal }, [before = '', after = '']) => {
      for await (const difference of peer.diff(before, after, { signal })) {
        const shown = oneLine(difference.path) || '.'
        const path = difference.type === 'directory' ? `${shown}/` : shown
        await output.result(difference, `${difference.change.padEnd(7)}  ${path}`)
      }
    }),
  })

const registerStat: Register = (parent) =>
  define(parent, {
    name: 'stat',
    args: '<ref>',
    summary: 'show the CID, type and size of content, and whether all of it is on this machine',
    flags: [['--offline', 'ask no other machine; fail if the content is unknown here']],
    examples: ['potluck stat bafy…/notes.txt', 'potluck --json stat bafy… --offline'],
    action: onReadingPeer('stat', async ({ peer, output, signal }, [ref = ''], flags) => {
      const stat = await peer.stat(ref, { offline: flags.offline === true, signal })
      const declared = stat.declaredSize === undefined ? '' : `, ${formatSize(stat.declaredSize)} as declared`
      const size = stat.size === null ? declared : `, ${formatSize(stat.size)}`
      const where = `${stat.local ? 'complete' : 'not complete'} on this machine`
      await output.result(stat, `${stat.cid}  ${stat.type}${size}, ${where}`)
    }),
  })

const registerFind: Register = (parent) =>
  define(parent, {
    name: 'find',
    args: '<ref>',
    summary: 'list providers and how each was first found: own (this peer), ring (replica holders), peers, dht or hub',
    flags: [['--via <source>', 'list only those that this source knows']],
    examples: ['potluck find bafy…', 'potluck --json find bafy… --via dht'],
    action: onPeer(async ({ peer, output, signal }, [ref = ''], flags) => {
      const via = flags.via as Found['via'] | undefined
      let count = 0
      for await (const found of peer.find(ref, { via, signal, onProgress: output.progress })) {
        count++
        await output.result(found, `${found.peerId}  ${found.via}  ${found.addresses.join(' ')}`)
      }

      if (count === 0) throw new NodeError('NOT_PROVIDED', `no reachable peer provides ${ref}`, { retryable: true })
    }),
  })

/** A message with a ticket may be pasted without quotes. One word after a ticket is probably meant as the output. */
function refIn(words: readonly string[]): string {
  const text = words.join(' ')
  const namesOutput = words.length === 2 && hasTicket(words[0]!)
  if (words.length === 1 || (hasTicket(text) && !namesOutput)) return text

  throw new NodeError('REQUEST_INVALID', "too many arguments: 'get' takes one REF or ticket, and the output follows -o")
}

// `potluck activity`, `search` and `space`: list recent events, search by name, and show disk usage over time.

import type { Match, SpaceSample } from '../../api/overview.ts'
import { formatSize } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { count, define, onPeer, type Register } from '../define.ts'
import { oneLine } from '../output.ts'
import { partialFlag, partialOf } from '../partial.ts'

export const registerOverview: Register = (parent) => {
  define(parent, {
    name: 'activity',
    summary:
      'list recent events for folders, pins and machines, newest first; --verbose adds released copies and changed holders, with the reasons',
    flags: [['--most <count>', 'maximum number of events (default 100)'], partialFlag],
    examples: [
      'potluck activity',
      'potluck activity --most 10',
      'potluck activity --verbose',
      'potluck --json activity | jq .text',
    ],
    action: onPeer(async ({ peer, output, signal }, _args, { most, ...flags }) => {
      const options = { most: countOf(most), ...partialOf(flags), ...(output.isVerbose && { verbose: true }), signal }

      for await (const happening of peer.overview.activity(options)) {
        const text = oneLine(happening.text)
        await output.result(happening, `${momentOf(happening.at)}  ${text}`, `${happening.at}\t${text}`)
      }
    }),
  })

  define(parent, {
    name: 'search',
    args: '<words...>',
    summary: 'search files, folders, names and pins by name, ignoring case and accents',
    flags: [['--most <count>', 'maximum number of results (default 200)'], partialFlag],
    examples: ['potluck search beach', 'potluck search 2026 invoice', 'potluck get "$(potluck search handbook.pdf)"'],
    action: onPeer(async ({ peer, output, signal }, words, { most, ...flags }) => {
      const query = words.join(' ')
      const options = { most: countOf(most), ...partialOf(flags), signal }

      let matchCount = 0
      for await (const match of peer.overview.search(query, options)) {
        matchCount++
        await output.result(match, matchLine(match), match.ref)
      }

      if (matchCount === 0) throw new NodeError('REF_NOT_FOUND', `no file, folder, name or pin matches '${query}'`)
    }),
  })

  define(parent, {
    name: 'space',
    summary: "show this peer's disk usage: current, hourly for a week and daily for a year",
    examples: ['potluck space', 'potluck --json space'],
    action: onPeer(async ({ peer, output, signal }) => {
      for await (const sample of peer.overview.space({ signal })) await output.result(sample, spaceLine(sample))
    }),
  })
}

function countOf(given: unknown): number | undefined {
  return given === undefined ? undefined : count('results', `${given}`)
}

function matchLine({ kind, name, ref, size }: Match): string {
  const slash = kind === 'folder' ? '/' : ''
  const where = kind === 'content' ? `${oneLine(name)}  ${ref}` : oneLine(ref) + slash
  return size === null ? where : `${where}  ${formatSize(size)}`
}

function spaceLine({ at, used, free }: SpaceSample): string {
  const freeText = free === null ? '' : `, ${formatSize(free)} free`
  return `${momentOf(at)}  ${formatSize(used)} used${freeText}`
}

/** Formats a time as `2026-12-24 18:00`, in the local time zone. The Swedish locale has that format, plus seconds. */
function momentOf(iso: string): string {
  return new Date(iso).toLocaleString('sv').slice(0, -':00'.length)
}

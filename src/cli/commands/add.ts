// `potluck add`: adds files, directories and streams to the store. Paths are made absolute here, because the running
// peer that reads them has another working directory.

import * as commands from '../../advice/commands.ts'
import * as contentAdvice from '../../advice/content.ts'
import type { Added, AddOptions } from '../../api/content.ts'
import type { LongOptions } from '../../api/operation.ts'
import type { Peer } from '../../api/operations.ts'
import { requireName } from '../../content/records/names.ts'
import { isUnanswered } from '../../core/inconclusive.ts'
import { parseRef } from '../../core/ref.ts'
import { counted, formatSize } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { addEach } from '../../peer/operations/add-each.ts'
import type { Context } from '../context.ts'
import { type Action, define, type Register } from '../define.ts'
import { oneLine } from '../output.ts'
import { pinFlags, pinOptionsOf } from '../pin-flags.ts'
import { copiesText } from '../pin-text.ts'
import { withPrivateConsent } from '../private-consent.ts'
import { pathOrStream } from '../source.ts'
import { ignoredLines, privateLines } from './contents-text.ts'

interface AddFlags {
  reference?: boolean
  profile?: string
  offload?: boolean
  pin: boolean
  onlyHash?: boolean
  hidden?: boolean
  preserveMode?: boolean
  preserveMtime?: boolean
  ignore?: string[]
  name?: string
  yes?: boolean
}

export const registerAdd: Register = (parent) =>
  define(parent, {
    name: 'add',
    args: '<path...>',
    summary: "add and replicate files or directories, and print a CID for each; '-' reads stdin",
    flags: [
      ...pinFlags,
      ['--reference', 'reference the files in place instead of copying them (they must not change)'],
      ['--profile <name>', 'unixfs-v1-2025 (default), or unixfs-v0-2015 to match the CIDs of older Kubo releases'],
      ['--name <name>', 'point this cluster-wide name at the added content; requires a single path'],
      ['--no-pin', 'do not pin or announce the content, so gc may delete it; works without a running peer'],
      ['--only-hash', 'print the CID and store nothing; works without a running peer'],
      ['--preserve-mode', 'store permissions, as Kubo does; changes the CIDs'],
      ['--preserve-mtime', 'store modification times, as Kubo does; changes the CIDs'],
      ['--hidden', 'include entries whose names begin with a dot'],
      ['--ignore <glob>', 'exclude matching entries, such as node_modules or *.tmp; can be repeated', 'repeats'],
      ['--yes', 'take a path in a private folder without asking; it is stored unencrypted'],
    ],
    examples: [
      'potluck add photos letter.pdf',
      "potluck add project --ignore node_modules --ignore '*.log'",
      'tar c src | potluck add -',
      'potluck add site --name team/site     then: potluck get team/site',
      'potluck add photos --copies 3 --wait 2     return when two members hold it',
      'potluck add film.mov --offload             store it on other members only',
      'potluck add build.tar --expires 30d',
      'potluck add --reference /srv/videos    add a directory without a second copy',
    ],
    action: addPaths,
  })

const addPaths: Action = async (context, paths, given) => {
  const { output, signal } = context
  const flags = given as unknown as AddFlags
  const { pin, onlyHash, name, yes, ...rest } = flags
  if (name !== undefined) requireNamable(name, paths, flags)
  const pinOptions = pinOptionsOf(given, output, paths.length)

  await using peer = await peerFor(context, flags)
  const options: AddOptions = { pin, onlyHash, ...addOptionsOf(rest), ...pinOptions }
  if (name !== undefined) options.expiresWith = name
  const add = (path: string, how: LongOptions): Promise<Added> => {
    const attempt = (yes: boolean | undefined) => peer.add(pathOrStream(path), { ...options, ...how, yes })
    return withPrivateConsent(attempt, { source: path, yes, signal: how.signal ?? signal })
  }
  // Show the copies only if the command has waited for them; otherwise no holder has confirmed one yet.
  const showsCopies = pinOptions.wait !== undefined || Boolean(flags.offload)

  let misnamedCount = 0
  let lastPublicNote: string | undefined
  // `follows` is true as long as every earlier path was added.
  for await (const { path, added, follows } of addEach(paths, add, { signal, onProgress: output.progress })) {
    const previousValue = name === undefined ? null : await valueIfKnown(peer, name, signal)
    const named = name === undefined ? undefined : await peer.names.set(name, added.cid, { signal })
    if (pin && named?.note) output.say(`warning: ${named.note}`)
    misnamedCount += added.misnamed

    // Scripts match piped CIDs to paths by position, so print a bare CID only while no earlier path has failed.
    const pipedValue = follows ? added.cid : undefined
    const document = name === undefined ? { ...added, path } : { ...added, path, name }
    await output.result(document, addedLine(added, { path, name, showsCopies }), pipedValue)

    const note = publicNote(added, path)
    if (note && note !== lastPublicNote) output.say(note)
    lastPublicNote = note

    if (added.note) output.say(added.note)
    if (previousValue !== null && previousValue !== added.cid && isCid(previousValue))
      output.say(`${name} previously pointed to ${previousValue}, ${fateOf(previousValue, pinOptions.replaces)}`)
    if (name !== undefined && !pin) output.say(contentAdvice.pinNamed(added.cid))
    for (const what of leftOutNotes(added, path)) output.say(what)
  }

  if (misnamedCount > 0) throw new NodeError('ADD_INCOMPLETE', misnamedText(misnamedCount))
}

/** Says what strangers get of content that was added in the open network. */
function publicNote(added: Pick<Added, 'public' | 'withheld'>, path: string): string | undefined {
  if (added.withheld === 'all') return `${oneLine(path)} is stored, but withheld by a takedown`
  if (added.withheld === 'part') return `a part of ${oneLine(path)} is withheld by a takedown; the rest is public`

  return added.public ? 'this peer is in the open network: the added content is public' : undefined
}

function addedLine(
  added: Added,
  { path, name, showsCopies }: { path: string; name: string | undefined; showsCopies: boolean },
): string {
  const columns = [added.cid, oneLine(path), `(${formatSize(added.size)})`]
  if (showsCopies && isPinned(added)) columns.push(copiesText(added))
  if (name !== undefined) columns.push(`named ${name}`)
  return columns.join('  ')
}

function peerFor(context: Context, { pin, onlyHash, name }: AddFlags): Promise<Peer> {
  const needsRunningPeer = (pin && !onlyHash) || name !== undefined
  if (needsRunningPeer) return context.runningPeer()
  return onlyHash ? context.readingPeer('add') : context.anyPeer('add')
}

/** Says what becomes of the content that a name pointed to. `replaced` is the value of `--replaces`. */
function fateOf(cid: string, replaced: string | undefined): string {
  if (cid === replaced) return 'which this name no longer keeps from being replaced'
  return `which is still stored; '${commands.pinRm(cid)}' unpins it`
}

/** The value of a name; null if it has none, or if its owners are out of reach. Adding works offline. */
async function valueIfKnown(peer: Pick<Peer, 'names'>, name: string, signal: AbortSignal): Promise<string | null> {
  try {
    return (await peer.names.get(name, { signal })).value
  } catch (error) {
    if (isUnanswered(error)) return null
    throw error
  }
}

function* leftOutNotes({ hidden, skipped, ignored, privateFolders }: Added, path: string): Iterable<string> {
  if (privateFolders) yield* privateLines(privateFolders).map((line) => `${oneLine(path)}: ${line}`)
  if (ignored) yield* ignoredLines({ ignored }).map((line) => `${oneLine(path)}: ${line}`)
  if (hidden > 0)
    yield `${counted(hidden, 'hidden entry is', 'hidden entries are')} left out of ${path}; --hidden includes them`
  if (skipped > 0)
    yield `${counted(skipped, 'entry', 'entries')} of ${path} ${skipped === 1 ? 'was' : 'were'} left out: pipes, sockets, devices or potluck's home directory or blocks`
}

function isCid(text: string): boolean {
  try {
    return parseRef(text).path.length === 0
  } catch {
    return false
  }
}

function isPinned(added: Added): added is Added & { copies: number; held: number } {
  return added.copies !== undefined && added.held !== undefined
}

// The error message for entries with non-UTF-8 names. Unlike skipped pipes they have content, so the command fails.
function misnamedText(misnamedCount: number): string {
  const what = counted(misnamedCount, 'file or directory was', 'files or directories were')
  return `${what} left out, because names that are not UTF-8 cannot be stored; everything else was added. Rename ${misnamedCount === 1 ? 'it' : 'them'} and add again`
}

function requireNamable(name: string, paths: string[], { onlyHash }: AddFlags): void {
  requireName(name)
  if (paths.length > 1) throw new NodeError('REQUEST_INVALID', '--name takes one path: a name points to a single CID')
  if (onlyHash) throw new NodeError('REQUEST_INVALID', '--only-hash stores nothing, so it cannot be used with --name')
}

function addOptionsOf({
  reference,
  profile,
  hidden,
  ignore,
  preserveMode,
  preserveMtime,
}: Partial<AddFlags>): AddOptions {
  return { reference, profile, hidden, ignore, preserveMode, preserveMtime }
}

// `potluck dir`: changes a directory by its CID. Each command pins the changed directory, and prints its CID.

import type { DirEdited, DirEditOptions, DirPutOptions, RequestedChange } from '../../api/dir.ts'
import { expandPath } from '../../peer/home/local-path.ts'
import { type Action, type CommandDoc, define, type OnPeer, onPeer, type Register } from '../define.ts'
import { namingFlags, namingOptionsOf, pinFlags, pinOptionsOf } from '../pin-flags.ts'
import { withPrivateConsent } from '../private-consent.ts'
import { pathOrStream } from '../source.ts'

const flags: NonNullable<CommandDoc['flags']> = [
  ...pinFlags,
  ...namingFlags,
  ['--profile <name>', 'unixfs-v1-2025 or unixfs-v0-2015; default: that of the CID version of REF'],
]

export const registerDir: Register = (parent) => {
  const dir = parent.command('dir').description('change a directory by its CID, and pin the result')

  define(dir, {
    name: 'put',
    args: '<ref> <source> <entry>',
    summary: "put a local file or directory at a path in a directory, and print the new CID; '-' reads stdin",
    flags: [
      ...flags,
      ['--preserve-mode', 'store the permissions of the source'],
      ['--preserve-mtime', 'store the modification times of the source'],
      ['--hidden', 'include entries whose names begin with a dot'],
      ['--ignore <glob>', 'exclude matching entries; can be repeated', 'repeats'],
      ['--yes', 'take a path in a private folder without asking; it is stored unencrypted'],
    ],
    examples: ['potluck dir put bafy… index.html docs/index.html', 'date | potluck dir put bafy… - built.txt'],
    action: onPeer(put),
  })

  define(dir, {
    name: 'link',
    args: '<ref> <target> <entry>',
    summary: 'put the content of another REF at a path in a directory, and print the new CID',
    flags,
    examples: ['potluck dir link bafy… photos/2026/beach.jpg images/beach.jpg'],
    action: editing(([target, link]) => [{ link, target }]),
  })

  define(dir, {
    name: 'mkdir',
    args: '<ref> <entry>',
    summary: 'create a directory and its parents in a directory, and print the new CID',
    flags,
    examples: ['potluck dir mkdir bafy… images/2026'],
    action: editing(([makeDirectory]) => [{ makeDirectory }]),
  })

  define(dir, {
    name: 'mv',
    args: '<ref> <from> <to>',
    summary: 'move or rename an entry of a directory, and print the new CID',
    flags,
    examples: ['potluck dir mv bafy… draft.html posts/first.html'],
    action: editing(([move, to]) => [{ move, to }]),
  })

  define(dir, {
    name: 'delete',
    args: '<ref> <entry...>',
    summary: 'delete entries of a directory, all or none, and print the new CID',
    flags,
    examples: ['potluck dir delete bafy… old.html drafts'],
    action: editing((paths) => paths.map((path) => ({ delete: path }))),
  })
}

async function put(on: OnPeer, [ref = '', source = '', to = '']: string[], given: Record<string, unknown>) {
  const { hidden, ignore, yes, preserveMode, preserveMtime } = given as DirPutOptions
  const options = { ...optionsOf(on, given), hidden, ignore, preserveMode, preserveMtime }

  // The running peer has another working directory.
  const content = pathOrStream(expandPath(source))
  const put = (yes: boolean | undefined) => on.peer.dir.put(ref, content, to, { ...options, yes })
  await print(on, await withPrivateConsent(put, { source, yes, signal: on.signal }))
}

/** `changesOf` gets the arguments after the REF. */
function editing(changesOf: (args: string[]) => RequestedChange[]): Action {
  return onPeer(async (on, [ref = '', ...args], given) => {
    await print(on, await on.peer.dir.edit(ref, changesOf(args), optionsOf(on, given)))
  })
}

function optionsOf({ output, signal }: OnPeer, given: Record<string, unknown>): DirEditOptions {
  const profile = given.profile as string | undefined
  return { ...pinOptionsOf(given, output), ...namingOptionsOf(given), profile, signal, onProgress: output.progress }
}

async function print({ output }: OnPeer, edited: DirEdited): Promise<void> {
  await output.result(edited, edited.cid)
  if (edited.note) output.say(edited.note)
}

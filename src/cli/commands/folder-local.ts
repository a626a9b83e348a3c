// `potluck folder select`, `pause` and `resume`: choose which paths of a folder this machine keeps, and pause or resume
// its synchronization here.
import { NodeError } from '../../peer/home/errors.ts'
import { define, onPeer, type Register } from '../define.ts'
import { type Output, oneLine } from '../output.ts'

export const registerFolderLocal: Register = (folder) => {
  define(folder, {
    name: 'select',
    args: '<name> [subpath...]',
    summary:
      'keep only these paths of a folder on this machine; for a folder without a directory here, keep them available offline; without paths, show the selection',
    flags: [
      ['--all', 'keep the whole folder again'],
      ['--none', 'keep no file of a mounted folder available offline'],
    ],
    examples: ['potluck folder select photos 2026 favorites', 'potluck folder select photos --all'],
    action: onPeer(async ({ peer, output, signal }, [name = '', ...subpaths], flags) => {
      const only = selectionOf(subpaths, flags)
      const selected = await peer.folders.select(name, { only, signal })
      await output.result(selected, selected.only?.map(oneLine).join('\n') ?? '.')

      if (!selected.only) output.say('the whole folder is selected')
      else if (selected.only.length === 0) output.say('nothing is selected; files are fetched as they are read')
      else if (only)
        output.say(
          'the selected paths stay available offline; if the folder has a directory here, its other files are removed from this machine once other machines have proven their copies',
        )
      warnMissing(output, selected.missing)
    }),
  })

  define(folder, {
    name: 'pause',
    args: '<name>',
    summary: 'stop scanning, writing and fetching a folder on this machine until it is resumed',
    examples: ['potluck folder pause photos'],
    action: onPeer(async ({ peer, output, signal }, [name = '']) => {
      const paused = await peer.folders.pause(name, { signal })
      await output.result(paused, `${paused.name}  paused`)
    }),
  })

  define(folder, {
    name: 'resume',
    args: '<name>',
    summary: 'continue synchronizing a paused folder',
    examples: ['potluck folder resume photos'],
    action: onPeer(async ({ peer, output, signal }, [name = '']) => {
      const resumed = await peer.folders.resume(name, { signal })
      await output.result(resumed, `${resumed.name}  resumed`)
    }),
  })
}

/** The paths to select, or undefined if the selection is only to be shown. Throws REQUEST_INVALID. */
function selectionOf(subpaths: string[], flags: Record<string, unknown>): string[] | undefined {
  const hasPaths = subpaths.length > 0
  if (flags.all && hasPaths) throw new NodeError('REQUEST_INVALID', 'give either paths or --all')
  if (flags.none && (flags.all || hasPaths))
    throw new NodeError('REQUEST_INVALID', '--none cannot be combined with paths or --all')

  if (flags.none) return []
  if (flags.all) return ['.']
  return hasPaths ? subpaths : undefined
}

export function warnMissing(output: Output, missing: readonly string[] = []): void {
  for (const path of missing)
    output.say(oneLine(`warning: '${path}' is not in the folder now; it is selected if it appears`))
}

// `potluck folder set`: changes the settings of a shared folder. Retention applies to all machines, lean mode to this one.
import type { FolderInfo } from '../../api/folders.ts'
import { NodeError } from '../../home/errors.ts'
import { define, onPeer, type Register } from '../define.ts'
import { durationFlag } from '../typed-flags.ts'

export const leanFlag: [string, string] = [
  '--lean',
  'store no second copy of the files on this machine, which then does not count as a copy',
]

export const registerFolderSet: Register = (folder) =>
  define(folder, {
    name: 'set',
    args: '<name>',
    summary: 'change the settings of a folder',
    flags: [
      ['--keep <time>', 'how long all machines keep earlier versions; older ones are deleted permanently'],
      leanFlag,
      ['--no-lean', 'store a copy of the files on this machine again'],
    ],
    examples: [
      'potluck folder set photos --keep 90d',
      "potluck folder set photos --keep '1 year'",
      'potluck folder set photos --lean',
    ],
    action: onPeer(async ({ peer, output, signal }, [name = ''], flags) => {
      const keepMs = durationFlag(output, '--keep', flags.keep)
      const lean = flags.lean as boolean | undefined
      if (keepMs === undefined && lean === undefined)
        throw new NodeError('REQUEST_INVALID', 'nothing to change; give a setting such as --keep 90d')
      const settings = await peer.folders.set(name, { keepMs, lean, signal })
      const changed = [
        keepMs !== undefined && retentionText(settings),
        lean !== undefined && `lean mode is ${lean ? 'on' : 'off'} here`,
      ]
      await output.result(settings, `${settings.name}  ${changed.filter(Boolean).join('; ')}`)
    }),
  })

export function retentionText({ keep, keepLimit }: Pick<FolderInfo, 'keep' | 'keepLimit'>): string {
  const limit = keepLimit && ` (only ${keepLimit.keep} until potluck is updated on ${keepLimit.machines.join(', ')})`
  return `versions are kept for ${keep}${limit ?? ''}`
}

// `potluck folder set`: changes the settings of a shared folder. Retention applies to all machines, whichever one sets it.
import type { FolderInfo } from '../../api/folders.ts'
import { NodeError } from '../../home/errors.ts'
import { define, onPeer, type Register } from '../define.ts'
import { durationFlag } from '../typed-flags.ts'

export const registerFolderSet: Register = (folder) =>
  define(folder, {
    name: 'set',
    args: '<name>',
    summary: 'change the settings of a folder on all machines',
    flags: [['--keep <time>', 'how long earlier versions are kept; older ones are deleted permanently']],
    examples: ['potluck folder set photos --keep 90d', "potluck folder set photos --keep '1 year'"],
    action: onPeer(async ({ peer, output, signal }, [name = ''], flags) => {
      const keepMs = durationFlag(output, '--keep', flags.keep)
      if (keepMs === undefined)
        throw new NodeError('REQUEST_INVALID', 'nothing to change; give a setting such as --keep 90d')
      const settings = await peer.folders.set(name, { keepMs, signal })
      await output.result(settings, `${settings.name}  ${retentionText(settings)}`)
    }),
  })

export function retentionText({ keep, keepLimit }: Pick<FolderInfo, 'keep' | 'keepLimit'>): string {
  const limit = keepLimit && ` (only ${keepLimit.keep} until potluck is updated on ${keepLimit.machines.join(', ')})`
  return `versions are kept for ${keep}${limit ?? ''}`
}

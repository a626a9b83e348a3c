// The notes of `status` on files that a folder has, but that a nested ignore file now keeps from being synchronized.
import * as commands from '../../../advice/commands.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'

const namedMax = 5

export function stoppedNotes(folders: readonly OpenFolder[]): string[] {
  return folders.flatMap(({ options, disk }) => {
    const { warnings = [] } = disk.status()
    const paths = warnings.filter(({ losses }) => losses.includes('stopped')).map(({ path }) => `'${path}'`)
    if (paths.length === 0) return []

    const named = paths.slice(0, namedMax).join(', ') + (paths.length > namedMax ? ' and more' : '')
    return `${options.name}: a .potluckignore in a subdirectory stops the changes of ${named}; the folder keeps what was shared before, see '${commands.folderStatus(options.name)}'`
  })
}

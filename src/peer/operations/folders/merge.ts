// `folder merge`: two folders become one, with the files and versions of both. The source's IDs are added to the
// target's definition. Every machine then merges the two states, just as it merges changes from another machine.
import type { PeerFolders } from '../../../api/operations.ts'
import { folderName } from '../../../core/input/names.ts'
import { times } from '../../../core/times.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { NodeError } from '../../home/errors.ts'
import type { FolderFilesDeps } from './files.ts'

export function folderMerge({ operations, needFolders }: FolderFilesDeps): PeerFolders['merge'] {
  return (name, into, options = {}) =>
    operations.run(options, async (signal) => {
      const folders = needFolders()
      folders.plain.guard.requireRight('removeFolder')
      for (const typed of [name, folderName(into)]) await folders.requireUnambiguous(typed, { signal })
      using source = await folders.read(name, signal)
      using target = await folders.read(folderName(into), signal)
      const both = [source.folder, target.folder] as const
      requireMergeable(...both)
      await folders.plain.history.requireUnlocked(source.folder.options.name, { signal })
      await target.folder.state.policy.requireUpgraded('merging folders', { signal })
      const from = source.folder.options
      const to = target.folder.options
      const periods = both.map(({ retention }) => retention.keepMs)
      if (periods[0] !== periods[1])
        for (const { options } of both)
          await folders.plain.setRetention(options.name, { keepMs: Math.max(...periods) }, { signal })
      await folders.plain.names.merge(from.name, to.name, { signal })
      // Merge the source's state here, in case no machine has the source folder open.
      const root = source.folder.state.cid
      if (root) await folders.plain.write(to.name, signal, (folder) => folder.state.join(root, { signal }))
      const closed = from.path !== undefined && to.path !== undefined && { closed: from.path }
      return { name: to.name, path: folders.plain.get(to.name)?.options.path ?? '', ...closed }
    })
}

function requireMergeable(source: OpenFolder, target: OpenFolder): void {
  const refuse = (why: string): never => {
    throw new NodeError('REQUEST_INVALID', why)
  }
  if (source.options.name === target.options.name)
    refuse('a folder cannot be merged with itself; give two different folders')
  for (const [one, other] of [
    [source, target],
    [target, source],
  ] as const) {
    const { name } = one.options
    if (one.isPrivate) refuse(`'${name}' is private, and cannot be merged; copy the files instead`)
    if (one.state.state.bucket?.items)
      refuse(`'${name}' has S3 versions, tags or rules, and cannot be merged; copy the files instead`)
    one.requireRunning()
    if (
      (one.state.state.top?.oldestMs ?? Number.POSITIVE_INFINITY) <
      other.state.state.forgottenMs - times.folderForgetEveryMs
    )
      refuse(
        `'${name}' has older versions than '${other.options.name}' keeps, which a merge would delete; copy the files instead`,
      )
  }
}

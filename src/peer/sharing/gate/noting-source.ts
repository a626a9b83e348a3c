// Notes the folder or name through which a REF resolves, by which a takedown recognizes a directory that has changed.
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { plainIdIn } from '../../../folders/registry/namesakes.ts'
import type { NameResolvers } from '../../ground/reading/refs.ts'
import type { GivenRef } from '../../node/deny/places.ts'

type Source = NonNullable<GivenRef['source']>

/** `restrict` restricts nothing. The source has `folderIds` only if it is a folder. */
export function notingSource(folders: () => AllFolders | undefined): {
  restrict: (resolvers: NameResolvers) => NameResolvers
  source: () => Source | undefined
} {
  let source: Source | undefined

  const restrict = (resolvers: NameResolvers): NameResolvers => ({
    ...resolvers,
    async folder(name, options) {
      const root = await resolvers.folder?.(name, options)
      if (root) source = sourceNamed(folders(), name)
      return root
    },
    names: {
      async get(name, options) {
        const read = await resolvers.names.get(name, options)
        if (read.value !== null) source = { name }
        return read
      },
    },
  })
  return { restrict, source: () => source }
}

/** For a folder's name or typed ID. It asks nobody, so a folder that is not open here may get no IDs. */
export function sourceNamed(folders: AllFolders | undefined, name: string): Source {
  const id = plainIdIn(name)
  const open = id === undefined ? folders?.get(name) : folders?.all().find(({ ids }) => ids.includes(id))

  return { name, folderIds: open?.ids ?? (id === undefined ? [] : [id]) }
}

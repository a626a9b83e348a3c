// Resolves the folder names in one REF (reading.ts). A resolver returns only a root CID, so this class remembers which
// folder the root came from. A `Space` is the store and fetcher from which a private folder's content is read.
import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { Abortable } from '../../../base/abort.ts'
import { advise } from '../../../base/suggestions.ts'
import type { Ref } from '../../../core/ref.ts'
import type { Space } from '../../../folders/private/private-folder.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { NodeError } from '../../home/errors.ts'
import type { Online } from '../../node/online.ts'
import { localResolvers, resolversOf } from '../names/names.ts'
import type { KeyLimits, ResolveOptions } from './read-rules.ts'
import type { NameResolvers } from './refs.ts'

export class FolderLookup {
  #found: (Ref & { space?: Space | undefined }) | undefined
  /** All folders, including the private ones. Undefined for a caller that may not see private folders. */
  readonly #allFolders: Online['folders']

  constructor(allFolders: Online['folders']) {
    this.#allFolders = allFolders
  }

  /** True if `root` is the root of the folder that was found by its name. */
  hasFound(root: CID): boolean {
    return this.#found?.root === root
  }

  /** Set if the folder that was found is private. */
  get space(): Space | undefined {
    return this.#found?.space
  }

  resolvers(online: Online, limits: Pick<ResolveOptions, 'offline' | 'reachesFolder'>): NameResolvers {
    const asked = { offline: limits.offline, isByKey: !this.#allFolders }

    return {
      ...this.#resolversByKind(online, limits),
      requireOneMeaning: async (word, { signal }) =>
        await online.folders?.words.requireOneMeaning(word, { ...asked, signal }),
    }
  }

  #resolversByKind(
    online: Online,
    { offline, reachesFolder }: Pick<ResolveOptions, 'offline' | 'reachesFolder'>,
  ): NameResolvers {
    const { components } = online
    if (offline) return localResolvers(components, this.#localUnixfsRoot)
    if (this.#allFolders) return resolversOf(components, { unixfsRoot: this.#unixfsRoot })

    return resolversOf(components, online.folders && foldersForKey(online.folders, reachesFolder))
  }

  readonly #unixfsRoot = async (name: string, options: Abortable = {}): Promise<CID | undefined> => {
    const root = await this.#allFolders?.unixfsRoot(name, options)
    if (root) this.#found = { root, path: [], space: await this.#allFolders?.privateOf(name, options) }

    return root
  }

  readonly #localUnixfsRoot = async (name: string): Promise<CID | undefined> => {
    const local = this.#allFolders?.localUnixfsRoot(name)
    if (local) this.#found = { ...local, path: [] }

    return local?.root
  }
}

/**
 * The plain folders, which throw ACCESS_DENIED unless the key may use them. Skipping such a folder instead would give
 * its name to a pin with that label, which may be a snapshot of the folder.
 */
function foldersForKey(folders: AllFolders, reachesFolder: KeyLimits['reachesFolder']): Pick<AllFolders, 'unixfsRoot'> {
  return {
    async unixfsRoot(name, options = {}) {
      if (await reachesFolder?.(name, options)) return await folders.plain.unixfsRoot(name, options)

      const exists = folders.plain.get(name) || (await folders.plainRecord(name, options))?.isEnded === false
      if (!exists) return undefined

      throw new NodeError(
        'ACCESS_DENIED',
        advise`this key has no access to the folder '${name}'; '${commands.keyCreateWithFolderFlag()}' creates a key with access`,
      )
    },
  }
}

// Resolves the folder names in one REF (reading.ts). A resolver returns only a root CID, so this class remembers which
// folder the root came from. A `Space` is the store and fetcher from which a private folder's content is read.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import type { Ref } from '../../../core/ref.ts'
import type { Space } from '../../../folders/private/private-folder.ts'
import type { Online } from '../../node/online.ts'
import { localResolvers, resolversOf } from '../names/names.ts'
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

  resolvers(online: Online, { offline }: { offline?: boolean | undefined }): NameResolvers {
    const { components } = online
    if (offline) return localResolvers(components, this.#localUnixfsRoot)
    if (this.#allFolders) return resolversOf(components, { unixfsRoot: this.#unixfsRoot })

    return resolversOf(components, online.folders?.plain)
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

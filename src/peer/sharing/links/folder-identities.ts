// Finds a folder again by the IDs that it had when a link was made. Since then it may have been made private, which
// gives it a new ID, or another folder may have taken its name.
import type { Abortable } from '../../../base/abort.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { plainIdIn, typedIdOf } from '../../../folders/registry/namesakes.ts'
import { isPrivateId } from '../../../network/rights/statement.ts'

interface FolderIdentity {
  /** The text that resolves to the folder: its name or its ID. */
  nameOrId: string
  ids: string[]
}

export class FolderIdentities {
  readonly #folders: () => AllFolders

  constructor(folders: () => AllFolders) {
    this.#folders = folders
  }

  /**
   * The folder's present IDs, which change when it is made private, and the text that resolves to it. Undefined if it
   * was removed or merged into another, or this machine may no longer read it.
   */
  async current(name: string, ids: readonly string[], options: Abortable): Promise<FolderIdentity | undefined> {
    if (ids.length === 0) return undefined

    const privateId = ids.find(isPrivateId)
    if (privateId) return this.#privateIdentity(privateId)

    const folders = this.#folders()

    const isMeant = (id: string): boolean => ids.includes(id)
    // If a private folder has the same name, only the ID leads to the plain one.
    const hasNamesake = folders.private.all().some((folder) => folder.name === name)
    const plainIdentity = (id: string) => ({ nameOrId: hasNamesake ? typedIdOf(id) : name, ids: [...ids] })

    const openFolder = folders.plain.get(name)
    if (openFolder?.ids.some(isMeant)) return plainIdentity(openFolder.options.id)

    // The folder is not open here. Its record says whether it still exists, or has been made private.
    const record = await folders.plainRecord(await this.plainName(name, options), options)
    const successor = record?.converted.find((conversion) => conversion.ids.some(isMeant))
    if (successor) return await this.current(name, [successor.to], options)

    const id = record?.ids.find(isMeant)
    if (id === undefined) return undefined

    // If an unrelated folder is open here under this name, reading by the name would give that folder's files.
    const isNameTaken = openFolder !== undefined && !record?.ids.includes(openFolder.options.id)
    return isNameTaken ? undefined : plainIdentity(id)
  }

  #privateIdentity(privateId: string): FolderIdentity | undefined {
    const privateFolders = this.#folders().private.all()
    const mayRead = privateFolders.some(({ id, access }) => id === privateId && access !== 'none')
    return mayRead ? { nameOrId: privateId, ids: [privateId] } : undefined
  }

  /** Converts a plain folder's ID, which users type as `plain-ID`, to its name. Any other text stays as it is. */
  async plainName(typed: string, options: Abortable): Promise<string> {
    if (plainIdIn(typed) === undefined) return typed

    return (await this.#folders().plainName(typed, options)) ?? typed
  }
}
